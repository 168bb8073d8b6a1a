"""Authentication and ACLs in transitions: start-up, partitions, pipelines and revocation."""
import shutil
import signal

from cluster import keeps_clients, run, wait_until
from observing import wait_for_log
from wire import Wire
from logins import Logins


class OutdatedServer(Logins):
    def check(self, password, how):
        cluster = self.start(3, password, "leader-wait 50ms\nforward-timeout 500ms\n")
        server = cluster.followers()[0]
        self.ok("CONFIG", "SET", "fault", "%d cut" % server.number)
        self.ok("ACL SETUSER default resetpass >new")
        commands = ["GET secret", "SET secret 0", "ACL SETUSER default nopass", "RAFT.WATCH s"]
        if how != "partitioned":
            server.kill()
            if how == "empty":
                shutil.rmtree(server.data)
                server.init()
            self.restart(server)
            commands += ["RAFT.LOG 1 9999", "PUBLISH news forged", "CONFIG SET maxmemory 1",
                         "CONFIG SET dial '' log-level info", "config set log-level info PEER-TLS off",
                         "CONFIG SET client-tls off"]
        early, idle = (Wire(self, server, *self.credentials) for _ in range(2))
        self.assertIn("raft_id", idle("INFO raft"))
        self.assertNotRegex(idle("RAFT.HEALTH"), "^-")
        self.assertEqual(idle("CONFIG SET log-level info"), "+OK")
        for reply in early.pipeline(*commands):
            self.assertRegex(reply, "^-CLUSTERDOWN")
        if how == "restarted":
            subscriber = Wire(self, server)
            self.assertEqual(subscriber("SUBSCRIBE news"), ["subscribe", "news", 1])
            other = next(one for one in cluster.servers if one not in (server, self.leader))
            wait_for_log(server, "connection from server %d" % other.number, server.log().rindex("log recovered"))
            wait_until("it has the password", lambda: Wire(self, other, "new")("PUBLISH news secret") in (0, 1))
        self.ok("CONFIG", "SET", "fault", "")
        if how == "restarted":
            self.assertEqual(subscriber.read(), "")
        wait_until("the login is revoked", lambda: not early("GET secret").startswith(("-CLUSTERDOWN", "-BUSY")))
        for wire in early, idle:
            self.assertRegex(wire("GET secret"), "^-NOAUTH")
        self.assertEqual(server.client(password="new").get("secret"), "42")
        self.assertEqual(self.admin("GET secret"), "42")  # confirmed before the change

    @keeps_clients
    def test_partitioned_without_a_password(self):
        self.check(None, "partitioned")

    @keeps_clients
    def test_restarted_without_a_password(self):
        self.check(None, "restarted")

    @keeps_clients
    def test_empty_with_the_old_password(self):
        self.check("old", "empty")

    @keeps_clients
    def test_a_follower_that_applies_late_confirms_no_revoked_login(self):
        cluster = self.start(3, "old", "leader-wait 50ms\nforward-timeout 500ms\n")
        server = cluster.followers()[0]
        confirmed = Wire(self, server, "old")
        wait_until("it serves", lambda: confirmed("GET secret") == "42")
        self.assertEqual(confirmed("CONFIG SET election-timeout 50s..60s"), "+OK")
        # It receives no entries, but keeps its leader and can forward commands.
        self.ok("CONFIG", "SET", "fault", "%d loss=100%% only=append" % server.number)
        self.ok("ACL SETUSER default resetpass >new")
        wait_until("it leaves reads to the leader", lambda: confirmed("GET secret") == "42")
        revoked = Wire(self, server, "old")

        def waits_to_catch_up():
            reply = revoked("GET secret")
            self.assertRegex(reply, "^-(BUSY|CLUSTERDOWN)")  # the latter if the leader replies late
            return "has not caught up" in reply
        wait_until("the login waits for the new table of users", waits_to_catch_up)
        self.ok("CONFIG", "SET", "fault", "")
        wait_until("the login is revoked", lambda: revoked("GET secret").startswith("-NOAUTH"))

    def miss_the_first_password(self, settings):
        """Returns a follower that keeps its leader but receives no entries."""
        cluster = self.start(3, settings="leader-wait 50ms\nforward-timeout 500ms\n" + settings)
        server = cluster.followers()[0]
        earlier, publisher = Wire(self, server), Wire(self, server)
        wait_until("it serves", lambda: Wire(self, server)("GET secret") == "42")
        self.assertEqual(earlier("CONFIG SET election-timeout 50s..60s"), "+OK")
        self.assertEqual(earlier("SUBSCRIBE news"), ["subscribe", "news", 1])
        self.assertEqual(publisher("PUBLISH other first"), 0)
        self.ok("CONFIG", "SET", "fault", "%d loss=100%% only=append" % server.number)
        self.ok("ACL SETUSER default resetpass >new")
        publisher("PUBLISH news still")  # a message from the leader would wait for the missing entry
        self.assertEqual(earlier.read(), ["message", "news", "still"])  # as in Redis, it stays logged in
        return server

    def test_a_follower_that_missed_the_first_password_refuses_pubsub_and_its_log(self):
        server = self.miss_the_first_password("shed-clients no\n")
        wait_until("it has asked the leader", lambda: "has not caught up" in Wire(self, server)("GET secret"))
        for command in "SUBSCRIBE news", "PUBLISH news forged", "PUBSUB CHANNELS", "RAFT.LOG 1 9999":
            self.assertRegex(str(Wire(self, server)(command)), "^-(BUSY|CLUSTERDOWN)", command)

    def check_that_a_lagging_follower_is_not_administered(self, password):
        cluster = self.start(3, password, "leader-wait 50ms\nforward-timeout 500ms\n")
        server = cluster.followers()[0]

        def on_a_new_connection(command):
            return str(Wire(self, server, *self.credentials)(command))
        confirmed = Wire(self, server, *self.credentials)
        wait_until("it serves", lambda: confirmed("GET secret") == "42")
        self.assertEqual(confirmed("CONFIG SET election-timeout 50s..60s"), "+OK")
        self.ok("CONFIG", "SET", "fault", "%d loss=100%% only=append" % server.number)
        self.ok("ACL SETUSER default resetpass >new")
        wait_until("it has asked the leader", lambda: "has not caught up" in on_a_new_connection("GET secret"))
        for command in "CONFIG SET log-level debug", "CONFIG SET dial ''", "CLIENT KILL TYPE normal", "CLIENT LIST":
            self.assertRegex(on_a_new_connection(command), "^-(BUSY|CLUSTERDOWN)", command)
        self.assertEqual(on_a_new_connection("CLIENT SETNAME app"), "+OK")
        self.assertEqual(confirmed("CONFIG SET log-level info"), "+OK")

    @keeps_clients
    def test_a_lagging_follower_is_not_administered_with_a_withdrawn_password(self):
        self.check_that_a_lagging_follower_is_not_administered("old")

    @keeps_clients
    def test_a_lagging_follower_is_not_administered_without_the_first_password(self):
        self.check_that_a_lagging_follower_is_not_administered(None)

    def test_with_shedding_it_closes_the_pubsub_connection(self):
        server = self.miss_the_first_password("shed-clients yes\n")
        for command in "PSUBSCRIBE *", "PUBLISH news forged":
            self.assertEqual(Wire(self, server)(command), "", command)

    @keeps_clients
    def test_a_valid_login_survives_and_its_failed_watch_aborts_exec(self):
        cluster = self.cluster(2, "leader-wait 50ms\n")
        cluster.init()
        self.restart(cluster[1])
        wire = Wire(self, cluster[1])
        self.assertRegex(wire("WATCH k"), "^-CLUSTERDOWN")
        cluster[2].start()
        wait_until("there is a quorum", lambda: wire("GET k") is None)
        wire.pipeline("MULTI", "SET k 1", "EXEC")
        self.assertIsNone(cluster[1].client().get("k"))

    @keeps_clients
    def test_rescue_needs_no_quorum(self):
        cluster = self.cluster(3, "requirepass word\nleader-wait 50ms\n")
        cluster[1].bootstrap()
        password = run(*cluster[1].words("--rescue"))[1].split()[-1]
        self.restart(cluster[1])
        self.assertEqual(Wire(self, cluster[1], "rescue", password)("ACL USERS"), ["default"])
        self.assertEqual(Wire(self, cluster[1], "rescue", password)("CONFIG SET dial ''"), "+OK")
        self.assertRegex(Wire(self, cluster[1], "word")("ACL USERS"), "^-CLUSTERDOWN")

    @keeps_clients
    def test_a_namesake_does_not_inherit_connections(self):
        cluster = self.start(3, settings="trailing-entries 0\nsegment-bytes 256KiB\nclient-input-bytes 128KiB\n"
                             "message-bytes 64KiB\nmax-value-bytes 32KiB\nsnapshot-log-bytes 32KiB\n")
        server = cluster.followers()[0]
        self.ok("ACL SETUSER stays on >pw %R~s* &news +@read")
        for by_snapshot in False, True:
            self.ok("ACL SETUSER app reset on >one ~app:* +@read")
            cluster.wait_until_equal()
            old, other = Wire(self, server, "app", "one"), Wire(self, server, "stays", "pw")
            self.assertEqual((old("GET app:1"), other("GET secret")), (None, "42"))
            self.ok("CONFIG", "SET", "fault", "%d cut" % server.number)
            self.admin.pipeline("ACL DELUSER app", "ACL SETUSER app on >two ~* +@all")
            index = self.leader.info()["raft_last_index"]
            wait_until("the entries are compacted", lambda: not by_snapshot or (
                self.admin("SET", "filler", "v" * 30000) and self.admin("RAFT.SNAPSHOT") and
                self.leader.info()["raft_log_first_index"] > index))
            self.ok("CONFIG", "SET", "fault", "")
            self.assertEqual(old.read(), "")
            self.assertEqual(other("GET secret"), "42")
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)


class Rules(Logins):
    def test_auth_inside_multi_lasts_only_if_it_is_executed(self):
        self.start(1, "pw")
        self.ok("ACL SETUSER app on >one ~* +@all")
        for before, after, user in (([], ["DISCARD"], "default"), ([], ["NOSUCH", "EXEC"], "default"),
                                    (["WATCH k", "SET k 1"], ["EXEC"], "default"),
                                    ([], ["SETRANGE k 9999999 x", "EXEC"], "default"), ([], ["EXEC"], "app")):
            replies = Wire(self, self.leader, "pw").pipeline(*before, "MULTI", "AUTH app one", *after, "ACL WHOAMI")
            self.assertEqual(replies[-1], user, replies)

    def test_a_pipeline_acts_like_single_commands(self):
        cluster = self.start(3)
        for server in cluster.servers:
            replies = Wire(self, server).pipeline(
                "ACL SETUSER a on >same", "ACL DELUSER a", "ACL GETUSER a", "ACL SETUSER a on >same",
                "ACL SETUSER b on >leaked", "ACL SETUSER b >leaked", "ACL SETUSER b <leaked >new",
                "AUTH a same", "AUTH b leaked", "ACL WHOAMI")
            self.assertRegex(replies.pop(-2), "^-WRONGPASS")
            self.assertEqual(replies, ["+OK", 1, None] + 5 * ["+OK"] + ["a"])

    def test_a_password_added_concurrently_is_removed_at_once(self):
        server = self.start(1)[1]
        wires = [Wire(self, server) for _ in range(4)]
        server.signal(signal.SIGSTOP)
        for wire in wires:
            wire.send("ACL SETUSER app on >twice")
        server.signal(signal.SIGCONT)
        self.assertEqual([wire.read() for wire in wires], 4 * ["+OK"])
        self.ok("ACL SETUSER app <twice")
        self.assertRegex(Wire(self, server, "app", "twice").greeting, "^-WRONGPASS")

    def test_rules_from_redis_are_stored_or_refused_by_name(self):
        server = self.start(1)[1]
        self.ok("ACL SETUSER a on sanitize-payload ~* allchannels +@all")
        self.ok("ACL SETUSER b %R~r* %W~w* %R~x %W~x &gone resetchannels &news")
        for rule in "+frob", "-@frob", "(~a +@read)", "%X~a":
            self.assertIn("modifier '%s'" % rule, self.admin("ACL", "SETUSER", "b", "on", rule))
        for command in "PING", "RAFT.SNAPSHOT":
            Wire(self, server)(command)
            server.kill()
            self.restart(server)
            self.assertEqual(server.client().acl_list()[:2], [
                "user a on ~* &* +@all", "user b off %R~r* %W~w* ~x resetchannels &news -@all"])

    def test_changes_are_logged_and_digests_are_not_shown(self):
        server = self.start(1, "word")[1]
        self.ok("ACL SETUSER app on >hush ~a")
        self.ok("ACL SETUSER app <hush")
        self.admin("ACL DELUSER app")
        wait_for_log(server, "ACL DELUSER app")
        self.assertRegex(server.log(), r"client 127\S+ ACL SETUSER app on >\.\.\. ~a")
        self.ok("RAFT.USER SET ghost on #" + "a" * 96)
        self.assertRegex(server.log(), r"client 127\S+ RAFT.USER SET ghost on #\.\.\. submitted")
        self.assertNotIn("hush", server.log())
        records = self.admin("RAFT.LOG 1 99999")
        self.assertIn("!" + "*" * 96, records)
        self.assertNotRegex(records, "[0-9a-f]{32}")

    def test_every_channel_of_a_subscription_is_checked(self):
        server = self.start(1)[1]
        self.ok("ACL SETUSER app on >pw resetchannels &a &b +@read")
        for command, publish in ("SUBSCRIBE", "PUBLISH"), ("PSUBSCRIBE", "PUBLISH"), ("SSUBSCRIBE", "SPUBLISH"):
            app = Wire(self, server, "app", "pw")
            for channels in "secret a b", "a secret b", "a b secret", "+switch-master secret":
                self.assertRegex(str(app(command + " " + channels)), "^-NOPERM .* channels", (command, channels))
            self.assertEqual([self.admin(publish, channel, "text") for channel in ("a", "b", "secret")], [0, 0, 0])
            self.assertEqual(app(command + " a b"), [command.lower(), "a", 1])
            self.assertEqual(app.read(), [command.lower(), "b", 2])
            self.assertEqual(app(command.replace("SUB", "UNSUB") + " a b")[2], 1)
            self.assertEqual(app.read()[2], 0)

    def test_only_administrators_publish_sentinel_events(self):
        server = self.start(1)[1]
        self.ok("ACL SETUSER app on >pw ~app:* &* +@read +@write")
        app = Wire(self, server, "app", "pw")
        self.assertEqual(app("PUBLISH news text"), 0)
        for channel in "+switch-master", "+slave", "+sentinel":
            self.assertRegex(str(app("PUBLISH", channel, "text")), "^-NOPERM")
            self.assertEqual(self.admin("PUBLISH", channel, "text"), 0)

    def test_events_end_with_the_right_to_them(self):
        server = self.start(1)[1]
        self.ok("ACL SETUSER app on >pw +@read")
        listener = Wire(self, server, "app", "pw")
        self.assertEqual(listener("RAFT.EVENTS state"), "+OK")
        self.ok("ACL SETUSER app -@all")
        self.assertEqual(listener.read(), "")


class Unauthenticated(Logins):
    def test_replies_are_limited(self):
        wire = Wire(self, self.start(1, "word")[1])
        wire.socket.sendall(b"HELLO\r\n" * 2000)
        self.assertIn(len("".join(iter(wire.read, ""))), range(1, 64 * 1024))

    def test_http_closes_the_connection(self):
        server = self.start(1, "word")[1]
        for head in b"POST / HTTP/1.1", b"PUT / HTTP/1.0", b"GET / HTTP/1.1", b"PROPFIND / HTTP/1.1\r\nHost: x":
            wire = Wire(self, server)
            wire.socket.sendall(head + b"\r\n\r\nAUTH word\r\nDEL secret\r\nQUIT\r\n")
            self.assertNotIn("+OK", list(iter(wire.read, "")))
        self.assertEqual(self.admin("GET secret"), "42")

    def test_errors_name_the_limit_that_applies(self):
        server = self.start(1, "word")[1]
        for start in b"*11\r\n", b"*3\r\n$20000\r\n":
            wire = Wire(self, server)
            wire.socket.sendall(start)
            self.assertRegex(wire.read(), r"\d+ .*before AUTH")

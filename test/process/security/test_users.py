"""Who is let in, and what he may do: redis-py, redis-cli and the tools at servers with passwords."""
import hashlib
import os
import signal
import socket
import subprocess

import redis

from cluster import CALM, RAFTCLUSTER, RAFTCTL, RAFTDUMP, Case, run, wait_until
from fixtures import newest_level

PASSWORD = "a long # secret"


def own_address():
    """One of this machine that is no loopback address, or None."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        try:
            any_socket.connect(("203.0.113.1", 9))  # sends nothing
            address = any_socket.getsockname()[0]
        except OSError:
            return None
    return None if address.startswith("127.") else address


class Secrets(Case):
    """Between servers: who knows the cluster's secret."""

    def configure(self, cluster, server, line):
        """A file of its own for this server."""
        with open(cluster.config) as config:
            text = "".join(other for other in config if not other.startswith("cluster-secret"))
        with open(cluster.config, "w") as config:
            config.write(text + line)
        if server.process is not None:
            server.kill()
        server.start()

    def test_rotation(self):
        cluster = self.cluster(3, CALM + "cluster-secret one\n").start()
        for line in ("cluster-secret one two\n", "cluster-secret two one\n", "cluster-secret two\n"):
            for server in cluster.servers:
                self.configure(cluster, server, line)
                cluster.wait_for_leader()
                wait_until("it follows", lambda: server.info().get("raft_leader_id"))
                with server.client() as client:
                    client.set("k", line)
        cluster.wait_until_equal()

    def test_who_does_not_know_it(self):
        """Is refused, and refuses; both say why; the others go on."""
        cluster = self.cluster(3, CALM + "cluster-secret one\n").start()
        stranger = cluster[3]
        for line in ("", "cluster-secret wrong\n"):
            stranger.kill()
            told = len(stranger.log())
            self.configure(cluster, stranger, line)
            wait_until("it says so", lambda: "wrong or missing secret (cluster-secret)" in stranger.log()[told:])
            wait_until("they say so", lambda: "authentication failed: wrong or missing secret" in
                       cluster[1].log())
            with cluster[1].client() as client:
                client.set("k", "v")
            self.assertFalse(stranger.info().get("raft_leader_id"))
        self.configure(cluster, stranger, "cluster-secret one\n")
        wait_until("it follows", lambda: stranger.info().get("raft_leader_id"))

    def test_open_to_other_machines(self):
        """Not without a secret, unless it is said."""
        address = own_address()
        if address is None:
            self.skipTest("this machine has no address but loopback ones")
        cluster = self.cluster(1, CALM)
        with open(cluster.config) as config:
            text = config.read().replace("127.0.0.1:%d client" % cluster[1].peer_port,
                                         "%s:%d client" % (address, cluster[1].peer_port))
        for line, status in (("", 78), ("insecure yes\n", None), ("cluster-secret one\n", None)):
            with open(cluster.config, "w") as config:
                config.write(text + line)
            if not os.path.exists(cluster[1].data):
                cluster[1].init()
            cluster[1].start()
            if status is not None:
                self.assertEqual(cluster[1].process.wait(60), status)
                cluster[1].process = None
                self.assertIn("set cluster-secret, or peer-tls require", cluster[1].log())
            else:
                cluster.wait_for_leader()
                cluster[1].kill()

    def test_introducing_one(self):
        cluster = self.cluster(3, CALM).start()
        for line in ('cluster-secret new ""\n', "cluster-secret new\n"):
            for server in cluster.servers:
                self.configure(cluster, server, line)
                cluster.wait_for_leader()
                wait_until("it follows", lambda: server.info().get("raft_leader_id"))


class Passwords(Case):
    def cluster_with_password(self, count=1):
        cluster = self.cluster(count, CALM + 'requirepass "%s"\n' % PASSWORD)
        cluster.password = PASSWORD
        return cluster.start()

    def cli(self, server, *words, **environment):
        return run("redis-cli", "-p", str(server.port), *words, env={**os.environ, **environment})[1].strip()

    def test_clients_need_it(self):
        server = self.cluster_with_password(3)[2]
        self.assertEqual(self.cli(server, "set", "k", "v"), "NOAUTH Authentication required.")
        self.assertEqual(self.cli(server, "set", "k", "v", REDISCLI_AUTH=PASSWORD), "OK")
        with server.client() as client:
            self.assertEqual(client.get("k"), "v")
            self.assertEqual(client.config_get("*pass*"), {"requirepass-file": ""})
            self.assertNotIn(PASSWORD, str(client.config_get("*")))
        for wrong in ({"password": "wrong"}, {"password": PASSWORD, "username": "somebody"}):
            with server.client(patient=False, **wrong) as client:
                self.assertRaisesRegex(redis.RedisError, "invalid username-password", client.get, "k")
        with server.client(patient=False, password=None) as client:
            self.assertRaisesRegex(redis.RedisError, "Authentication required", client.get, "k")
        self.assertIn("failed to authenticate: wrong user or password", server.log())
        self.assertNotIn(PASSWORD, server.log())

    def test_tools_find_it(self):
        """In cluster.conf, in the environment, or in a file; on no command line."""
        cluster = self.cluster_with_password()
        address = "127.0.0.1:%d" % cluster[1].port
        path = os.path.join(self.directory, "password")
        with open(path, "w") as file:
            file.write(PASSWORD + "\n")
        self.assertEqual(run(RAFTCTL, "status", "-c", cluster.config)[0], 0)
        code, text = run(RAFTCTL, "status", "-s", address)
        self.assertEqual(code, 69, text)
        self.assertIn("NOAUTH", text)
        backup = os.path.join(self.directory, "backup")
        for number, way in enumerate(({"REDISCLI_AUTH": PASSWORD}, {"MAILRAFT_PASSWORD_FILE": path})):
            for words in (("status",), ("snapshot",), ("log",), ("backup", backup + str(number))):
                code, text = run(RAFTCTL, *words, "-s", address, env={**os.environ, **way})
                self.assertEqual(code, 0, text)
        code, text = run(RAFTCTL, "status", "-s", address, env={**os.environ, "REDISCLI_AUTH": "wrong"})
        self.assertEqual(code, 69, text)
        self.assertIn("WRONGPASS", text)

    def test_raftcluster(self):
        cluster = self.cluster(3, CALM + 'requirepass "%s"\n' % PASSWORD)
        cluster.password = PASSWORD
        options = ("-c", cluster.config, "-d", os.path.join(self.directory, "data"))
        self.addCleanup(run, RAFTCLUSTER, "stop", *options)
        code, text = run(RAFTCLUSTER, "start", *options)
        self.assertEqual(code, 0, text)
        with cluster[1].client() as client:
            client.set("k", "v")
        commands = subprocess.run(["ps", "-eo", "args"], stdout=subprocess.PIPE, text=True).stdout
        self.assertNotIn(PASSWORD, commands)
        code, text = run(RAFTCLUSTER, "stop", *options)
        self.assertEqual(code, 0, text)

    def users_in_three(self):
        """A cluster with an administrator's password, and "app", who may do anything to app:*."""
        cluster = self.cluster_with_password(3)
        with cluster[1].client() as client:
            wait_until("the log has it", lambda: self.try_to(client.acl_setuser, "app", enabled=True,
                                                             passwords=["+pw"], keys=["app:*"],
                                                             categories=["+@read", "+@write"]))
        return cluster

    @staticmethod
    def try_to(function, *words, **options):
        try:
            return function(*words, **options)
        except redis.ResponseError as error:
            if not str(error).startswith("BUSY"):
                raise
            return None

    def test_sessions_belong_to_users(self):
        """Through whichever server, after a new leader, a crash of all, and with snapshots instead of logs."""
        cluster = self.users_in_three()
        with cluster[1].client() as client:
            client.acl_setuser("other", enabled=True, passwords=["+pw"], keys=["other:*"],
                               categories=["+@read", "+@write"])
        wait_until("all know how", lambda: {server.info().get("raft_feature_level")
                                            for server in cluster.servers} == {newest_level()})
        cluster.wait_until_equal()  # AUTH knows only the users that its own server has applied
        with cluster[2].client(username="app", password="pw") as app:
            session = app.execute_command("raft.session", "open", "ttl", 600000)
            app.set("app:lock", "me")
            self.assertEqual(app.execute_command("raft.bind", "app:lock", session), 1)
            self.assertEqual(app.execute_command("raft.do", session, 1, "set", "app:1", "first", "nx"), "OK")

        def check(server):
            with server.client(username="app", password="pw") as app, \
                    server.client(username="other", password="pw") as other:
                self.assertEqual(app.execute_command("raft.do", session, 1, "set", "app:1", "x", "nx"), "OK")
                for words in (("raft.do", session, 1, "incr", "other:1"), ("raft.session", "close", session),
                              ("raft.session", "keepalive", session, "acked", 9)):
                    self.assertRaisesRegex(redis.ResponseError, "belongs to another user",
                                           other.execute_command, *words)
                self.assertEqual(other.execute_command("raft.session", "list"), [])
                listed = app.execute_command("raft.session", "list")
                self.assertEqual([line[-1] for line in listed], ["app"])
        for server in cluster.servers:
            check(server)
        for server in cluster.servers:
            with server.client() as client:
                client.execute_command("raft.snapshot")
        for server in cluster.servers:
            server.kill()
        for server in cluster.servers:
            server.start()
        cluster.wait_until_joined()
        check(cluster[3])
        with cluster[1].client() as client:
            self.assertEqual(client.get("app:lock"), "me")
            self.assertEqual(client.acl_deluser("app"), 1)
            wait_until("his lock is free", lambda: client.get("app:lock") is None)
            self.assertEqual(client.execute_command("raft.session", "list"), [])
        cluster.wait_until_equal()

    def test_users_are_the_clusters(self):
        """At the server that was asked at once, at the others soon; after a crash; and in a backup."""
        cluster = self.users_in_three()
        for server in cluster.servers:
            with server.client() as client, server.client(username="app", password="pw") as app:
                wait_until("it knows him", lambda: "app" in client.acl_users())
                self.assertEqual(app.acl_whoami(), "app")
                app.set("app:1", "v")
                self.assertEqual(app.get("app:1"), "v")
                self.assertRaisesRegex(redis.ResponseError, "permissions", app.get, "other")
                self.assertRaisesRegex(redis.ResponseError, "permissions", app.flushall)
                self.assertRaisesRegex(redis.ResponseError, "permissions", app.config_get, "*")
                self.assertEqual(client.acl_getuser("app")["keys"], ["~app:*"])
                for name in ("one", "two"):  # whoever was told so can be that user here
                    client.acl_setuser(name, enabled=True, nopass=True, categories=["+@read"])
                    with server.client(username=name, password="any") as other:
                        self.assertEqual(other.acl_whoami(), name)
                    self.assertEqual(client.acl_deluser(name), 1)
                client.flushall()
        for words in ((RAFTCTL, "log", "1..99", "-c", cluster.config), (RAFTDUMP, "log", cluster[1].data)):
            code, text = run(*words)
            self.assertEqual(code, 0, text)
            self.assertIn('raft.user "set" "app"', text)
            self.assertNotRegex(text, r"[#!][0-9a-f]")  # nothing that is kept of passwords
        backup = os.path.join(self.directory, "backup")
        self.assertEqual(run(RAFTCTL, "backup", "-c", cluster.config, backup)[0], 0)
        for server in cluster.servers:
            server.kill()
        for server in cluster.servers:
            server.start()
        cluster.wait_until_joined()
        with cluster[2].client(username="app", password="pw") as app:
            self.assertEqual(app.acl_whoami(), "app")
        with open(backup, "rb") as file:
            self.assertNotIn(PASSWORD.encode(), file.read())
        self.assertNotIn(PASSWORD, "".join(server.log() for server in cluster.servers))
        other = self.cluster(1, CALM, name="other")
        code, text = run(*other[1].words("--restore", backup))
        self.assertEqual(code, 0, text)
        other[1].start()
        other.password = PASSWORD
        other.wait_for_leader()
        with other[1].client(username="app", password="pw") as app:
            self.assertEqual(app.acl_whoami(), "app")
        with other[1].client(patient=False, password=None) as client:
            self.assertRaisesRegex(redis.RedisError, "Authentication required", client.get, "k")

    def test_the_file_does_not_count_later(self):
        cluster = self.cluster_with_password()
        with cluster[1].client() as client:
            wait_until("the log has it", lambda: self.try_to(
                client.execute_command, "acl", "setuser", "default", "resetpass", ">other"))
        cluster[1].kill()
        cluster.password = "other"
        cluster[1].start()
        cluster.wait_for_leader()
        wait_until("it says so", lambda: "requirepass is not a password" in cluster[1].log())

    def test_a_password_for_a_cluster_that_has_users(self):
        """The log has an open "default" since somebody made a user: requirepass closes the door none the less."""
        cluster = self.cluster(1, CALM).start()
        with cluster[1].client() as client:
            client.execute_command("acl", "setuser", "app", "on", ">app")
        cluster[1].kill()
        with open(cluster.config, "a") as config:
            config.write("requirepass secret\n")
        cluster[1].start()
        with cluster[1].client(patient=False) as client:
            wait_until("it asks for it", lambda: self.refused(client, "Authentication required"))
        with cluster[1].client(patient=False, password="wrong") as client:
            self.assertRaisesRegex(redis.RedisError, "invalid username-password", client.ping)
        with cluster[1].client(password="secret") as client:
            self.assertTrue(client.ping())

    @staticmethod
    def refused(client, why):
        try:
            client.ping()
        except redis.RedisError as error:
            return why in str(error)
        return False

    def test_a_listener_cannot_shake_off_its_user(self):
        server = self.cluster(1).start()[1]
        for listen in (b"SUBSCRIBE news", b"RAFT.WATCH news"):
            for other in (b"AUTH app wrong", b"AUTH guest pw"):
                with server.client() as client, server.raw() as link, link.makefile("rb") as lines:
                    client.execute_command("acl", "setuser", "app", "on", ">pw", "~*", "&*", "+@read")
                    client.execute_command("acl", "setuser", "guest", "on", ">pw")
                    link.sendall(b"HELLO 3 AUTH app pw\r\n%s\r\n%s\r\nECHO\r\n" % (listen, other))
                    self.assertRegex(next(line for line in lines if line.startswith(b"-")),
                                     b"WRONGPASS|cannot change its user")
                    client.execute_command("acl", "deluser", "app")
                    client.publish("news", "confidential")
                    client.set("news", "confidential")
                    self.assertNotIn(b"confidential", lines.read())  # returns when the connection ends
                    client.delete("news")

    def test_users_that_it_is_founded_with(self):
        cluster = self.cluster(settings=CALM + 'requirepass root\nuser app on >hush-1 ~app:* +@read +@write\n'
                               'user reader on "#%s" ~* +@read\n' % hashlib.sha256(b"hush-2").hexdigest())
        cluster.password = "root"
        self.assertEqual(len(set(cluster.start().wait_until_equal())), 1)
        for server in cluster.servers:
            with server.client(username="app", password="hush-1") as app, \
                    server.client(username="reader", password="hush-2") as reader:
                app.set("app:at", server.number)
                self.assertEqual(reader.get("app:at"), str(server.number))
                self.assertRaisesRegex(redis.RedisError, "no permissions", app.get, "other")
                self.assertRaisesRegex(redis.RedisError, "no permissions", reader.set, "app:at", 0)
                self.assertRaisesRegex(redis.RedisError, "no permissions", app.publish, "app:news", 0)
            self.assertTrue(self.refused(server.client(patient=False, password=None), "Authentication required"))
            self.assertNotIn("user lines", server.log())
        with cluster[1].client() as client:
            client.execute_command("acl", "deluser", "app")
        cluster[1].kill()
        cluster[1].start()
        cluster.wait_until_equal()
        self.assertEqual(cluster[1].client().acl_users(), ["default", "reader"])
        wait_until("it says so", lambda: "differs from the cluster in user app," in cluster[1].log())
        self.assertNotIn("bootstrapped without", cluster[1].log())
        self.assertEqual(run("grep", "-rl", "hush-", cluster[1].data, cluster[1].log_path), (1, ""))

    def test_user_lines_that_come_too_late(self):
        cluster = self.cluster(1).start()
        with open(cluster.config, "a") as config:
            config.write("user app on >hush\n")
        cluster[1].signal(signal.SIGHUP)
        wait_until("it says so", lambda: "has changed user lines" in cluster[1].log())
        cluster[1].kill()
        cluster[1].start()
        wait_until("it says so again", lambda: "bootstrapped without the user lines" in cluster[1].log())

    def test_the_log_names_the_user_who_changed_a_setting(self):
        server = self.cluster(1, "user ann on >pw +@admin\n").start()[1]
        with server.client(username="ann", password="pw") as client:
            client.config_set("slow-sync", "3s")
        wait_until("it is logged", lambda: ' as ann"' in server.log())

    def test_a_lost_password(self):
        """Whoever may write into the data directory can get in, after one start, and until the next."""
        cluster = self.cluster_with_password()
        code, text = run(*cluster[1].words("--rescue"))
        self.assertEqual(code, 0, text)
        once = text.split()[-1]
        with cluster[1].client(patient=False, username="rescue", password=once) as client:
            self.assertRaisesRegex(redis.RedisError, "invalid username-password", client.ping)
        cluster[1].kill()
        cluster[1].start()
        cluster.wait_for_leader()
        self.assertNotIn(once, cluster[1].log())
        with cluster[1].client(username="rescue", password=once) as client:
            wait_until("the log has it", lambda: self.try_to(
                client.execute_command, "acl", "setuser", "default", "resetpass", ">found"))
            self.assertEqual(client.acl_whoami(), "rescue")  # it is no part of the log
        cluster.password = "found"
        cluster[1].kill()
        cluster[1].start()
        cluster.wait_for_leader()
        with cluster[1].client(patient=False, username="rescue", password=once) as client:
            self.assertRaisesRegex(redis.RedisError, "invalid username-password", client.ping)

    def test_a_rescue_looks_whose_directory_it_is(self):
        cluster, other = self.cluster(), self.cluster(1, name="other", cluster_id="other")
        cluster.init()
        other.init()
        for data, status, why in ((cluster[2].data, 78, "belongs to server 2"),
                                  (other[1].data, 78, "belongs to cluster other"), (self.directory, 66, "metadata")):
            code, text = run(*cluster[1].words("--rescue", "--data", data))
            self.assertEqual(code, status, text)
            self.assertIn(why, text)
            self.assertNotIn("rescue", os.listdir(data))
        if os.geteuid() == 0:  # the package's servers are not root
            os.chown(cluster[1].data, 65534, -1)
            self.assertEqual(run(*cluster[1].words("--rescue"))[0], 0)
            self.assertEqual(os.stat(os.path.join(cluster[1].data, "rescue")).st_uid, 65534)

    def test_protected_mode(self):
        """Without a password nobody of another machine is let in, and hears why."""
        address = own_address()
        if address is None:
            self.skipTest("this machine has no address but loopback ones")
        cluster = self.cluster(1, CALM)
        with open(cluster.config) as config:
            text = config.read()
        with open(cluster.config, "w") as config:
            config.write(text.replace("client=127.0.0.1", "client=0.0.0.0"))
        cluster.start()

        def ask_from_outside():
            with socket.create_connection((address, cluster[1].port)) as connection:
                connection.sendall(b"PING\r\n")
                return connection.recv(1000)
        self.assertRegex(ask_from_outside(), b"^-DENIED .*requirepass")
        with cluster[1].client() as client:
            client.config_set("protected-mode", "no")
            self.assertEqual(ask_from_outside(), b"+PONG\r\n")
            client.config_set("protected-mode", "yes")
            self.assertRegex(ask_from_outside(), b"^-DENIED ")

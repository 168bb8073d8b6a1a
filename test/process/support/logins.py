"""A base class for tests of authentication."""
from cluster import CALM, Case, wait_until
from observing import wait_for_log
from wire import Wire


class Logins(Case):
    def start(self, count, password=None, settings=""):
        settings += (CALM if count > 1 else "") + ("requirepass %s\n" % password if password else "")
        cluster = self.cluster(count, settings)
        cluster.password = password
        cluster.start("--allow-faults")
        wait_until("all are at level 7", lambda: all(
            server.info().get("raft_feature_level", 0) >= 7 for server in cluster.servers))
        self.leader = cluster.wait_for_leader()
        self.credentials = [password] if password else []
        self.admin = Wire(self, self.leader, *self.credentials)
        if password:
            wait_for_log(self.leader, "ACL table applied")
        self.ok("SET secret 42")
        return cluster

    def ok(self, *words):
        self.assertEqual(self.admin(*words), "+OK", words)

    def restart(self, server):
        start = len(server.log())
        server.start()
        wait_for_log(server, " is up", start)

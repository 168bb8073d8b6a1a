"""raftgate in front of an earlier release, and through the upgrade. `make rolling` runs this."""
from gateway_load import StrictLoad
from gateways import WithGateway
from upgrading import VERSION, Upgrading


class Upgrade(Upgrading, WithGateway):
    def test_a_rolling_upgrade(self):
        self.members = self.old_cluster()
        self.gateway = self.new_gateway(self.members.servers)
        if VERSION < (0, 8):
            self.check_unusable(self.gateway, "0.7.0 or older")
            self.assertRegex(self.wire().read(), "^-ERR raftgate .*0.8.0 or later")
            self.roll(lambda: None)
            self.wait_for_links()
        else:
            self.gateway.start()
        with StrictLoad(self) as load:
            self.roll(load.wait_for_more)

    def roll(self, after_each):
        for server in self.members.servers:
            self.change(server)
            self.members.wait_until_joined()
            after_each()
        self.wait_for_newest_level(self.members)

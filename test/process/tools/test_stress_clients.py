"""raftstress' clients outlast a server that closes their connections."""
from unittest import mock

from cluster import Case

from mailraft.harness import resp
from mailraft.stress import clients


class Closes(Case):
    def test_a_close_in_place_of_a_session_records_no_operation(self):
        load = clients.Load(self.directory, addresses=[0], clients=1, first=2, keys=1, rate=1, key_seconds=1,
                            timeout=1, patience=1, seed=1, began_ns=0, prefix="")
        client = clients.Client(load, 2)
        self.addCleanup(client.record.close)
        connection = client.connection = mock.Mock(**{"ask.side_effect": ConnectionError})
        client.do(("append", "ledger2.0", "1,"))
        connection.ask.assert_called_once_with("raft.session", "open")
        self.assertEqual(client.counts, {resp.DONE: 0, resp.UNKNOWN: 0, resp.REFUSED: 0})

"""segment-bytes can be raised at a restart."""
from pathlib import Path

from cluster import RAFTCTL, Case, run, wait_until
from damage import SMALL_SEGMENTS


class SegmentSize(Case):
    def test_larger_segments_are_not_a_full_disk(self):
        servers = self.cluster(1, SMALL_SEGMENTS).start()
        server, config = servers[1], Path(servers.config)
        server.client().set("kept", "value")
        wait_until("there is a spare segment", lambda: server.info()["raft_log_segments"] == 2)
        config.write_text(config.read_text().replace(SMALL_SEGMENTS, ""))
        for _ in range(2):
            server.kill()
            server.start()
            code, text = run(RAFTCTL, "-c", servers.config, "status", "--wait=20s")
            self.assertEqual(code, 0, text)
            with server.client() as client:
                self.assertEqual((client.set("large", "x" * 500000), client.get("kept")), (True, "value"))
        self.assertNotIn("is full", server.log())

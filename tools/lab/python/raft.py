"""Your Raft server. It acts through self.send, self.save, self.apply and self.install (shim.py)."""
import shim

HEARTBEAT_SECONDS = 0.05
ELECTION_TIMEOUT_SECONDS = (0.25, 0.5)


class Raft(shim.Server):
    def on_start(self, me, count, state, snapshot):
        """This is server `me` of 0 .. count - 1. `state` is what was saved last, or None."""
        # TODO lab 1: set up the state of Figure 2.
        # TODO lab 3: restore it here, and save it wherever it changes.

    def status(self):
        """Returns the current term, and whether this server is the leader."""
        return 0, False  # TODO lab 1: return the real values.

    def describe_state(self):
        """The grader draws this state on the timeline, and names a broken rule as soon as it shows here."""
        # TODO lab 1: add "role" ("follower", "candidate" or "leader") and "vote" (a server or None).
        # TODO lab 2: add "commit" (commitIndex) and "log" (the terms of entries 1, 2, ...).
        # TODO lab 4: add "base" (the snapshot's last index). "log" then starts at entry base + 1.
        return {}

    def on_tick(self):
        """Runs after every frame, and at least every 10 ms. For your timers, use time.monotonic() and
        random.uniform(): the grader controls both. Do not sleep or start threads."""
        # TODO lab 1: start elections and send heartbeats.

    def on_request(self, sender, message):
        """Returns the reply."""
        # TODO lab 1: RequestVote and heartbeats; later, entries and snapshots.

    def on_reply(self, sender, message):
        """Nothing says which request this answers, so put what you need into the reply."""
        # TODO lab 1: count votes; later, track the followers' logs.

    def on_command(self, command):
        """Runs on the leader only. Returns the command's index without waiting for its commit."""
        return 0  # TODO lab 2: append and replicate it.

    def on_snapshot(self, index, snapshot):
        """The application's snapshot covers the log up to `index`. You may have a newer one."""
        # TODO lab 4: discard those entries, and save the snapshot with the state.


Raft().run()

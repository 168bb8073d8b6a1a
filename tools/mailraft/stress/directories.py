"""What may become of a server's files, as nemeses: bits that flip, an older copy that is put back, all lost. One
server at a time, and the next one not before it has all entries, and its vote, again: the servers' own
promise is for so many, and not for a majority whose disks forget."""
import glob
import os
import re
import shutil
import signal
import struct
import subprocess

from mailraft.harness import launcher, log_events, resp
from mailraft.harness.patience import ANSWER_SECONDS, NotSetUp, Patience, Stuck
from mailraft.stress.nemesis import Nemesis


class OneDirectory(Nemesis):
    """The files of one server, the victim."""
    targets = ("leader", "one")
    takes = "memory"
    layer = 0

    def note(self, line):
        """For a scenario of this run."""
        self.cluster.steps.add(line % self.victim.number)

    def wait(self, what, condition, failure=Stuck):
        patience = Patience(120 * self.cluster.slow)
        while not condition():
            if not patience.is_left():
                raise failure("server %d: %s" % (self.victim.number, what))

    def own_info(self):
        """INFO raft of the victim; {} if it does not answer."""
        return self.cluster.ask().get(self.victim.number, {})

    def is_member(self):
        """Another fault may have put another server into its place."""
        return self.victim in self.cluster.servers and "raft_member_%d" % self.victim.number in next(
            iter(self.cluster.ask().values()), {"raft_member_%d" % self.victim.number: ""})

    def start(self):
        """Starts the victim, and returns what its log says until it serves."""
        begin = len(self.victim.log_text())
        self.victim.start()
        self.wait("it did not restart", self.own_info)
        return self.victim.log_text()[begin:]


class Flip(OneDirectory):
    """Bit flips on one server's disk, repaired from the leader."""
    name = "flip"
    explains = (log_events.CORRUPTION, log_events.ENTRIES_LOST, log_events.READ_FAILED, log_events.FILES_ALTERED)
    FOUND = re.compile(log_events.CORRUPTION)
    TRIES = 50

    def begin(self, target):
        self.victim = self.choose_one(target)
        self.found = 0
        if self.dice.randrange(2):
            self.flip()
            return "bits flip under server %d" % self.victim.number
        self.restart_damaged()
        return "bits have flipped under server %d, which was down" % self.victim.number

    def restart_damaged(self):
        for _ in range(self.TRIES):  # they may hit what nobody needs any more
            if self.found:
                return
            self.victim.end(signal.SIGKILL)
            self.flip()
            self.found = len(self.FOUND.findall(self.start()))
        if not self.found:
            raise NotSetUp("server %d logged no corruption after %d rounds of bit flips" % (
                self.victim.number, self.TRIES))

    def flip(self):
        """Some bits of the log and of snapshots, or of one of the two copies of votes and acquaintances."""
        self.note("# bits flip under server %d")
        data = self.victim.data
        large = glob.glob(data + "/log/*.seg") + glob.glob(data + "/snapshots/*.snap")
        small = os.path.join(data, self.dice.choice(("metadata", "peers")))
        for path in self.dice.choices(large, k=self.dice.randrange(1, 8)) + [small]:
            try:
                with open(path, "r+b", buffering=0) as file:
                    self.flip_one(file)
            except FileNotFoundError:
                pass  # it is not needed any more

    def flip_one(self, file):
        """One that is 0: no sector becomes blank, as one that was never written."""
        content = file.read()
        for _ in range(10000):  # most of a file may be blank
            place = self.dice.randrange(len(content))
            if content[place] not in (0, 255):
                bit = self.dice.choice([1 << n for n in range(8) if not content[place] & 1 << n])
                os.pwrite(file.fileno(), bytes([content[place] | bit]), place)
                return

    def end(self):
        if self.found == 0 and self.is_member():
            self.cluster.look_for_ends()
            if self.victim.process is not None:
                self.victim.end(signal.SIGKILL)
            self.found = len(self.FOUND.findall(self.start()))
            self.restart_damaged()
        self.wait("it did not recover its lost entries", lambda: not self.is_member() or
                  self.own_info().get("raft_repairing") == "0")
        return "%d corrupt regions found and repaired" % self.found


class Forgetful(OneDirectory):
    """One that has forgotten what it promised: it must be found out, and is readmitted in the end."""
    explains = (log_events.IDENTITY_MISMATCH,)

    def forget(self):
        """Makes the directory another one, of the victim, which does not run."""
        raise NotImplementedError

    def begin(self, target):
        self.victim = self.choose_one(target)
        self.victim.end(signal.SIGKILL)
        self.forget()
        self.start()
        self.wait("no server detected that %s" % self.words,
                  lambda: self.own_info().get("raft_may_vote") == "0")
        return "%s (%s, server %d)" % (self.words, target, self.victim.number)

    def is_recognised(self):
        infos = self.cluster.ask()
        return len(infos) == len(self.cluster.servers) and self.own_info().get("raft_may_vote") == "1" and (
            all(info["raft_unrecognised_servers"] == "0" for info in infos.values()))

    def end(self):
        def is_over():
            if not self.is_member() or self.is_recognised():
                return True
            self.note("readmit %d")
            to = [word for server in self.cluster.running() for word in ("-s", server.address)]
            subprocess.run([self.cluster.raftctl, "member", *to, "readmit", str(self.victim.number)],
                           stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            return False

        self.wait("it is not readmitted", is_over)
        return "its identity mismatch was detected, and it is readmitted"


class Wipe(Forgetful):
    """A data directory is lost; the server restarts empty and is readmitted."""
    name = "wipe"
    words = "a data directory is lost"

    def forget(self):
        self.note("wipe %d")
        shutil.rmtree(self.victim.data)
        self.victim.make("--init")


def knows_start(server, peer, start):
    """Whether both slots of the server's file `peers` record that start of the peer's newest directory (known_peers.c)."""
    with open(os.path.join(server.data, "peers"), "rb") as file:
        slots = file.read(4096), file.read(4096)
    return all(dict(peer_starts(slot)).get(peer, 0) >= start for slot in slots)


def peer_starts(slot):
    version, count = struct.unpack_from("<II", slot, 8)
    return [struct.unpack_from("<I12xQ", slot, 32 + (32 if version == 1 else 40) * row)
            for row in range(min(count, 64))]


class SetBack(Forgetful):
    """A data directory is rolled back; the server must be detected, and is readmitted."""
    name = "set-back"
    words = "a data directory is rolled back to an older copy"

    def forget(self):
        """The copy is made, and a life of the server passes that the others know of."""
        victim, copy = self.victim, self.victim.data + ".copy"
        self.note("disk %d copy")
        shutil.copytree(victim.data, copy)
        self.start()
        start = int(launcher.wait_for("INFO of server %d" % victim.number, self.own_info)["raft_start_count"])
        others = [server for server in self.cluster.running() if server is not victim]
        self.wait("not all peers recorded its restart", lambda: all(
            knows_start(other, victim.number, start) for other in others), NotSetUp)
        self.wait("it accepts no writes", self.writes)
        victim.end(signal.SIGKILL)
        self.note("disk %d set-back")
        shutil.rmtree(victim.data)
        os.rename(copy, victim.data)

    def writes(self):
        """What a peer has shown is saved before anything that it says is answered."""
        try:
            with resp.Connection(self.victim.address, ANSWER_SECONDS) as connection:
                return connection.ask("set", "copied", self.victim.number) == b"OK"
        except (OSError, resp.Refusal):
            return False

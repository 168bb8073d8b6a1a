"""Changes of the members, as a nemesis: a server takes another one's place, or has no vote for a while."""
import subprocess

from mailraft.harness.patience import Patience, Stuck
from mailraft.stress.nemesis import Nemesis


class Members(Nemesis):
    """A server is replaced or temporarily demoted."""
    name = "members"
    targets = ("replace", "demote")
    networks = ("inside", "netns")
    takes = "memory"  # who has lost his waits for the others, and they for him
    layer = 0
    REMOVED = 77  # the exit status of a server that is a member no more

    def begin(self, target):
        self.target, self.asked = target, None
        self.old = self.choose_one(self.dice.choice(("leader", "one")))
        if target == "demote":
            self.ask("demote", self.old.number)
            return "server %d has no vote" % self.old.number
        self.new = self.cluster.add_server()
        self.cluster.steps.watch_server(self.new)
        self.old.may_end_with.add(self.REMOVED)
        self.ask_to_replace()
        return "server %d replaces %d" % (self.new.number, self.old.number)

    def ask(self, *words):
        """Lets raftctl say it to the cluster, and does not wait for it."""
        if self.asked:  # its retries could undo the next change
            self.asked.kill()
            self.asked.wait()
        self.cluster.steps.add("member %s %s" % (words[0], " by ".join(map(str, words[1:3]))))
        to = [word for server in self.cluster.running() for word in ("-s", server.address)]
        self.asked = subprocess.Popen([self.cluster.raftctl, "member", *to, *map(str, words)],
                                      stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                      stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def ask_to_replace(self):
        self.ask("replace", self.old.number, self.new.number, self.new.peer_address,
                 self.new.address)

    def vote(self, server):
        """Whether the leader counts it: True, False, or None for no member; "?" without a leader."""
        infos = self.cluster.ask()
        leader = self.cluster.leader(infos)
        if leader is None:
            return "?"
        member = infos[leader.number].get("raft_member_%d" % server.number)
        return None if member is None else "voter=1" in member.split(",")

    def wait_for(self, server, vote, ask_again):
        patience = Patience(120 * self.cluster.slow)
        while self.vote(server) is not vote:
            if self.asked.poll() not in (None, 0):  # refused, as leadership was moving
                ask_again()
            if not patience.is_left():
                self.asked.kill()
                raise Stuck("membership change failed (%s of server %d): %s" % (
                    self.target, self.old.number, self.asked.communicate()[0].strip()))
        self.asked.kill()
        self.asked.wait()

    def end(self):
        if self.target == "demote":
            for word, vote in (("demote", False), ("promote", True)):
                self.ask(word, self.old.number)
                self.wait_for(self.old, vote, lambda word=word: self.ask(word, self.old.number))
            return "it was demoted and promoted again"
        self.wait_for(self.new, True, self.ask_to_replace)
        self.wait_for(self.old, None, self.ask_to_replace)
        patience = Patience(60 * self.cluster.slow)
        while self.old.process is not None and self.old.process.poll() is None:
            if not patience.is_left():
                raise Stuck("server %d was removed, but did not exit" % self.old.number)
        self.cluster.remove_server(self.old)
        return "%d is a voter, %d has exited" % (self.new.number, self.old.number)

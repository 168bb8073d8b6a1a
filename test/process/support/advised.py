"""An operator who knows nothing but what raftctl why prints."""
import re
import signal
from pathlib import Path

from cluster import CALM, RAFTCTL, Case, run, wait_until


class Advised(Case):
    def start(self, count=3, settings=CALM):
        self.servers = self.cluster(count, settings).start("--allow-faults")
        self.lost = set()
        self.servers[1].client().set("kept", "value")
        self.servers.wait_until_equal()
        return self.servers.wait_for_leader()

    def raftctl(self, *words):
        return run(RAFTCTL, "-c", self.servers.config, *map(str, words))

    def says(self, pattern, *words):
        return wait_until("raftctl %s prints %s" % (words, pattern),
                          lambda: re.search(pattern, self.raftctl(*words)[1], re.S)).string

    def lose(self, server):
        """Its host never returns."""
        server.kill()
        self.lost.add(server.number)

    def members(self):
        """Maps each member's ID to whether it votes."""
        text = self.says("VOTE", "member", "list")
        return {int(number): role == "voter" for number, role in re.findall(r"(\d+) +(voter|learner)", text)}

    def wait_for_voters(self, servers):
        wait_until("the voters are as expected", lambda: self.members() == {one.number: True for one in servers})

    def take(self, step, findings):
        """Carries out one step. Ignores those that only ask for patience or a look."""
        named = re.match(r"start the unreachable server (\d+)", step)
        if step.startswith("start the unreachable server") and not (named and int(named[1]) in self.lost):
            for number in [named[1]] if named else re.findall(r"server (\d+): unreachable", findings):
                if int(number) not in self.lost and self.servers[int(number)].process is None:
                    self.servers[int(number)].start("--allow-faults")
        elif command := re.search(r"raftd --id NEW (.*)", step):
            server = self.servers.add_server()
            server.start(*command[1].split())
            wait_until("the new server runs", server.info)
        elif step.startswith("correct the server lines"):
            path = Path(self.servers.config)
            lines = "".join(self.servers[number].config_line() for number in self.members())
            path.write_text(re.sub(r"(?m)^server .*\n", "", path.read_text()) + lines)
            for server in self.servers.running():
                server.signal(signal.SIGHUP)
        elif command := re.search(r"run raftctl ((member \w+|repair|fault heal)( \d+)*)", step):
            complete = re.search(r"raftctl (%s( \d+)+)" % command[1], findings)  # the finding may name the server
            print(self.raftctl(*(complete or command)[1].split())[1])

    def follow_advice(self, tolerated):
        """Takes the first step until none is left. Then the cluster must have its data and survive failures."""
        def has_recovered():
            text = self.raftctl("why")[1]
            steps = re.findall(r"(?m)^next: (?!check |wait )(.*) \(see ", text)
            if steps:
                print(steps[0])
                self.take(steps[0], text)
            return not steps and "the cluster is healthy" in text
        wait_until("the advice has cured the cluster", has_recovered)
        self.says("failures tolerated: %d" % tolerated, "status")
        for server in self.servers.followers()[:tolerated]:
            server.kill()
        for server in self.servers.running():
            with server.client() as client:
                self.assertEqual((client.set("other", 1), client.get("kept")), (True, "value"))

"""Clients that hold keys which end by themselves, as a lock or the address of a service does, and the promise
that is made to them: what was to live for some time lives 99 % of it, from when it was asked for. They
count by the fastest of the servers' clocks (skew.py), so a clock that goes too fast excuses what it took and
no more; one that jumps excuses nothing.

Thread: one for each holder; `judge` joins them."""
import random
import threading

from mailraft.harness import history, resp
from mailraft.harness.patience import ANSWER_SECONDS, Patience
from mailraft.stress import checks
from mailraft.stress.counterexample import Finding, Step

HOLDERS = 4
LIFE_MS = (200, 2000)
PROMISED = 0.99  # of a life: clocks may differ by a hundredth (max-clock-drift)


class Lease:
    def __init__(self, key, life_ms, since_ns):
        self.key, self.life_ms, self.since_ns = key, life_ms, since_ns
        self.gone_ns = None  # when somebody was told that it is


class Leases:
    """The holders of one run."""
    unsupported = ""  # the reply of a build without key expiry

    def __init__(self, cluster, seed):
        self.cluster, self.clocks, self.over = cluster, cluster.clocks, threading.Event()
        self.ended, self.left = [], []
        self.threads = [threading.Thread(target=self.hold, args=(number, random.Random(seed + number)),
                                         daemon=True) for number in range(1, HOLDERS + 1)]
        for thread in self.threads:
            thread.start()

    def ask(self, dice, *words):
        """(outcome, answer) of any server."""
        try:
            with resp.Connection(dice.choice(self.cluster.servers).address, ANSWER_SECONDS) as connection:
                return resp.DONE, connection.ask(*words)
        except resp.Refusal as refusal:
            if refusal.args[0].startswith(b"ERR"):
                self.unsupported = refusal.args[0].decode(errors="replace")
            return refusal.outcome(), None
        except OSError:
            return resp.UNKNOWN, None

    def hold(self, number, dice):
        """One lease after the other, each until it is gone."""
        count = 0
        while not self.over.wait(0.02):
            count += 1
            life_ms = dice.randrange(*LIFE_MS)
            lease = Lease("%slease%d.%d" % (self.cluster.prefix, number, count), life_ms, history.now_ns())
            if self.ask(dice, "set", lease.key, "mine", "px", life_ms)[0] == resp.DONE:
                self.watch(lease, dice)

    def watch(self, lease, dice):
        renews = dice.randrange(2)  # once, after half of its life
        patience = Patience(60 * self.cluster.slow)  # when nothing is disturbed any more
        while lease.gone_ns is None:
            if renews and history.now_ns() > lease.since_ns + lease.life_ms * 5 * 10**5:
                renews = False
                asked_ns = history.now_ns()
                if self.ask(dice, "pexpire", lease.key, lease.life_ms) == (resp.DONE, 1):
                    lease.since_ns = asked_ns
            if self.ask(dice, "get", lease.key) == (resp.DONE, None):
                lease.gone_ns = history.now_ns()
                self.ended.append(lease)
            elif self.over.wait(dice.uniform(0.005, 0.1)) and not patience.is_left():
                self.left.append(lease)
                return

    def judge(self):
        """When all faults are over: waits until the last ones are gone."""
        self.over.set()
        for thread in self.threads:
            thread.join()
        wrong = ["%s did not expire" % lease.key for lease in self.left]
        for lease in self.ended:
            passed_ms = self.clocks.passed_ns(lease.since_ns, lease.gone_ns) / 1e6
            if passed_ms < PROMISED * lease.life_ms:
                wrong.append(Finding("%s had a TTL of %d ms, but expired after %.1f" % (
                    lease.key, lease.life_ms, passed_ms),
                    [Step(lease.since_ns, lease.gone_ns, "", "", "lifetime of " + lease.key)]))
        promise = "keys expire, and never early"
        if not wrong and not self.ended and self.unsupported:
            return checks.Verdict(promise, checks.SKIPPED, "the servers lack key expiry: " + self.unsupported)
        return checks.decided(promise, wrong, self.ended, "%d keys" % len(self.ended))

"""Links that stall, and then deliver everything that they held."""
import time

from mailraft.stress.nemesis import OnNetwork, between
from mailraft.stress.network import HELD

STALL_SECONDS = (0.05, 2.0)  # from shorter than a heartbeat to several elections
REST_SECONDS = (0.0, 0.5)


class Stall(OnNetwork):
    """Links stall independently, then deliver old messages among new ones."""
    name = "stall"
    targets = ("leader", "one", "replies", "random", "all")

    def disturb(self, target: str) -> str:
        everybody = [server.number for server in self.cluster.servers]
        if target == "random":
            pairs = self.cluster.network.pairs
            links = set(self.dice.sample(pairs, (len(pairs) + 1) // 2))
            self.hit = {receiver for _, receiver in links}
        else:
            self.choose("leader" if target == "replies" else target)
            links = between(self.hit, everybody)
        self.held = {(sender, receiver) for sender, receiver in links
                     if sender != receiver and (target != "replies" or receiver in self.hit)}
        self.change_at = {link: self.after(STALL_SECONDS) for link in sorted(self.held)}
        self.cluster.network.set(dict.fromkeys(self.held, HELD))
        return f"links stall and deliver late, {target} ({', '.join(map(str, sorted(self.hit)))})"

    def after(self, seconds: tuple[float, float]) -> float:
        return time.monotonic() + float(self.dice.uniform(*seconds))

    def go_on(self) -> None:
        for link, at in self.change_at.items():
            if at <= time.monotonic():
                self.held ^= {link}
                self.change_at[link] = self.after(STALL_SECONDS if link in self.held else REST_SECONDS)
        self.cluster.network.set(dict.fromkeys(self.held, HELD))

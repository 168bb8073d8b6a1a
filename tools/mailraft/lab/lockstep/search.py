"""A short random search: the seed chooses the faults, from those that the lab has taught."""
from mailraft.lab.lockstep.stage import Stage

FAULTS = 50


def search(stage: Stage) -> None:
    """Random faults. Read the story backwards from the failure; the same seed always gives the same run."""
    cluster, random = stage.cluster, stage.cluster.random
    faults = [partition, partition, heal, bad_network, jump_clock, jump_clock, replay]
    faults += [power_failure] * (stage.lab >= 3) + [snapshot] * 3 * (stage.lab >= 4)
    stage.release()
    cluster.wait(5, cluster.leader)
    for count in range(FAULTS):
        random.choice(faults)(stage)
        for server in cluster.live():
            if stage.lab >= 2 and server.leads and random.random() < 0.7:
                stage.propose(server.number, f"k{count}")
        cluster.wait(random.choice((0.003, 0.01, 0.06, 0.3)))
    stage.place = f"{FAULTS} random faults"


def pick(stage: Stage) -> int:
    """A server; the leader more often than the others."""
    leader, random = stage.cluster.leader(), stage.cluster.random
    number: int = leader.number if leader and random.random() < 0.4 else random.choice(list(stage.cluster.servers))
    return number


def partition(stage: Stage) -> None:
    servers = stage.cluster.servers
    side = sorted({pick(stage) for _ in range(len(servers) // 2)})
    stage.say("cut off " + ",".join(map(str, side)))
    for sender in servers:
        for target in servers:
            stage.cluster.links[stage[sender], stage[target]].cut = (sender in side) != (target in side)


def heal(stage: Stage) -> None:
    stage.say("heal")
    stage.cluster.links.clear()


def bad_network(stage: Stage) -> None:
    stage.say("lose, duplicate and reorder messages")
    for sender in stage.cluster.servers.values():
        for target in stage.cluster.servers.values():
            link = stage.cluster.links[sender, target]
            link.loss, link.duplicate, link.reorder, link.delay = 0.1, 0.1, 0.3, (0, 0.02)


def jump_clock(stage: Stage) -> None:
    number = stage.cluster.random.choice(list(stage.cluster.servers))
    stage.say(f"the clock of server {number} jumps ahead")
    stage[number].clock_ms += 2000


def replay(stage: Stage) -> None:
    stage.say("old messages arrive again")
    old = list(stage.cluster.delivered)
    for message in stage.cluster.random.sample(old, min(len(old), 10)):
        stage.cluster.receive(message)


def power_failure(stage: Stage) -> None:
    number = pick(stage)
    stage.say(f"server {number} restarts")
    stage.restart(number)


def snapshot(stage: Stage) -> None:
    numbers = [number for number in stage.cluster.servers if stage.cluster.random.random() < 0.7] or [pick(stage)]
    stage.say("snapshot on " + ",".join(map(str, numbers)))
    stage.compact(*numbers)

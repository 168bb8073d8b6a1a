"""All workloads by name."""
from mailraft.stress.groups import Groups
from mailraft.stress.locks import Locks
from mailraft.stress.optimistic import Optimistic
from mailraft.stress.pubsub import PubSub
from mailraft.stress.queues import ListAppend, Queues
from mailraft.stress.scripts import Scripts
from mailraft.stress.watches import Watches
from mailraft.stress.workload import Workload

KINDS: tuple[type[Workload], ...] = (Optimistic, Locks, Watches, Scripts, Queues, ListAppend, Groups, PubSub)
ALL = {kind.name: kind for kind in KINDS}

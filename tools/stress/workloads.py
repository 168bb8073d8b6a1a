"""All workloads by name."""
from stress.groups import Groups
from stress.locks import Locks
from stress.optimistic import Optimistic
from stress.queues import ListAppend, Queues
from stress.scripts import Scripts
from stress.watches import Watches
from stress.workload import Workload

KINDS: tuple[type[Workload], ...] = (Optimistic, Locks, Watches, Scripts, Queues, ListAppend, Groups)
ALL = {kind.name: kind for kind in KINDS}

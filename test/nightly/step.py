"""What the runners need to know about a step."""
from dataclasses import dataclass
from enum import Enum, auto


class Tier(Enum):
    """When a step runs without being named."""
    CI = auto()
    CI_IF_NAMED = auto()
    NIGHTLY = auto()
    RELEASE = auto()

    @property
    def is_ci(self) -> bool:
        """Whether the step belongs to .ci/run or to test/run-nightly. A group such as "sim" can have steps in both."""
        return self in (Tier.CI, Tier.CI_IF_NAMED)


class Load(Enum):
    """How a step shares the machine."""
    BACKGROUND = auto()  # only computes and has no real-time limits, so it can run at the lowest priority
    HALF_CORE = auto()  # mostly waits
    ONE_CORE = auto()
    ALL_CORES = auto()  # only background steps run concurrently
    ALONE = auto()


@dataclass(frozen=True)
class Preparation:
    """An installation or build. Runs once per invocation before its steps, so it must be quick when repeated."""
    name: str
    command: str


@dataclass(frozen=True)
class Step:
    """`command` is run by bash. test/run-nightly sets these variables:

    OUT    a directory for this step and commit, which is kept when the step is interrupted or repeated
    SEED   the first of 100,000 fresh seeds; fixed per commit, so that a failure repeats
    CPU    the CPU seconds that are still missing from `cpu_seconds`
    """
    name: str  # GROUP or GROUP/PART
    command: str
    load: Load
    needs: tuple[Preparation, ...] = ()
    cpu_seconds: int = 0  # the command is repeated until it has used this much
    lock: str = ""  # steps with the same lock never overlap
    tier: Tier = Tier.NIGHTLY

    @property
    def group(self) -> str:
        return self.name.partition("/")[0]

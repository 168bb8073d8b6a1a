"""What the nightly runner needs to know about a step."""
from dataclasses import dataclass
from enum import Enum, auto

# CI checks these files itself. The list of steps affects a step only through its commands, which each result records.
NOT_INPUTS = (".ci/", "test/nightly/steps.py", "test/nightly/README.md")


class Load(Enum):
    """How a step shares the machine."""
    BACKGROUND = auto()  # only computes and has no real-time limits, so it can run at the lowest priority
    HALF_CORE = auto()  # mostly waits
    ONE_CORE = auto()
    ALL_CORES = auto()  # only background steps run concurrently
    ALONE = auto()


class Inputs(Enum):
    """The tracked files that a step can depend on. Its result outlasts changes of the others."""
    TREE = auto()  # without NOT_INPUTS
    CODE_AND_DOCS = auto()  # without the process tests
    CODE = auto()  # without the documentation too
    PROGRAMS = auto()  # without test/ and tools/package/ too

    def include(self, path: str) -> bool:
        if path.startswith(NOT_INPUTS):
            return False
        if path.startswith("test/process/"):
            return self is Inputs.TREE
        if path.endswith(".md") or path.startswith("docs/figures/"):
            return self in (Inputs.TREE, Inputs.CODE_AND_DOCS)
        return self is not Inputs.PROGRAMS or not path.startswith(("test/", "tools/package/"))


@dataclass(frozen=True)
class Preparation:
    """An installation or build. Runs once per invocation before all steps, so it must be quick when repeated."""
    name: str
    command: str


@dataclass(frozen=True)
class Step:
    """`command` is run by bash, with these variables:

    OUT    a directory for this step, command and tree, which is kept when the step is interrupted or repeated
    SEED   the first of 100,000 fresh seeds; fixed per tree, so that a failure repeats
    CPU    the CPU seconds that are still missing from `cpu_seconds`
    """
    name: str  # GROUP or GROUP/PART
    command: str
    load: Load
    needs: tuple[Preparation, ...] = ()
    inputs: Inputs = Inputs.TREE
    cpu_seconds: int = 0  # the command is repeated until it has used this much
    lock: str = ""  # steps with the same lock never overlap
    release_only: bool = False  # runs with --release, or if it is named

    @property
    def group(self) -> str:
        return self.name.partition("/")[0]

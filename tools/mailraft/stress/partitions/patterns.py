"""The patterns for real processes. raftsim enumerates all but those of a wrong MTU."""
import functools
import json
import os
import subprocess
from typing import NamedTuple

MTU = 1000


class Pattern(NamedTuple):
    """Servers are numbered by role: 1 is the server that leads when the links break."""
    name: str
    shape: str
    servers: int
    cut: list[list[int]]  # pairs of sender and receiver
    lagging: list[int]
    must_serve: bool
    prospect: str
    mtu: int = 0  # if set, the cut links drop only larger packets

    def neighbours(self, server: int) -> set[int]:
        return {other for other in range(1, self.servers + 1)
                if [server, other] not in self.cut and [other, server] not in self.cut}


def with_wrong_mtu(pattern: Pattern) -> Pattern:
    return pattern._replace(name=pattern.name + "/mtu", shape="wrong-mtu", mtu=MTU,
                            prospect=f"The broken links drop only packets above {MTU} bytes. {pattern.prospect}")


@functools.cache
def every(build: str) -> list[Pattern]:
    listed = subprocess.check_output([os.path.join(build, "raftsim"), "partitions", "--list", "--json"])
    found = [Pattern(**json.loads(line)) for line in listed.splitlines()]
    return found + [with_wrong_mtu(one) for one in found if one.servers == 3 and one.shape and not one.lagging]


def is_name(target: str) -> bool:
    """Whether the target of a partition is meant as a pattern, such as 3/1-2."""
    return target[:1].isdigit()


def named(build: str, name: str) -> Pattern:
    """Raises ValueError for an unknown name."""
    return select(build, [name], None)[0]


def select(build: str, names: list[str], servers: int | None) -> list[Pattern]:
    """By default, all patterns of three servers and the shapes of five. Raises ValueError for an unknown name."""
    known = [one for one in every(build) if servers in (None, one.servers)]
    for name in names:
        if not name or not any(name in (one.name, one.shape) for one in known):
            raise ValueError(f'no pattern{f" of {servers} servers" if servers else ""} is named "{name}"; '
                             "raftstress partitions --list prints one name for all renamings")
    if names:
        return [one for one in known if one.name in names or one.shape in names]
    return [one for one in known if one.servers == 3 or one.shape]

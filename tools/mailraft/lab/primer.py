"""The starter of `raftlab new --primer`: the primer's Raft, with a shim in place of its disk, network and clients."""
from __future__ import annotations

import os
import shlex
import shutil
import subprocess

from mailraft.lab.course import COMPILER, EXIT_MISSING, EXIT_USAGE, HERE, ROOT, Refused, read, require_compiler

FLOWS = {"per-state": "per_state", "dispatch": "dispatch"}
SHARED = ("rules.c", "rules.h", "server.c", "server.h", "mailbox.c", "mailbox.h", "clients.h", "network.h", "storage.h",
          "store.h", "system.h", "primer.proto", "primer.options")
# nanopb's generator needs the system's Python. Everything is compiled each time, so no result can be stale.
BUILD = ("PATH=/usr/bin:$PATH protoc --nanopb_out=results primer.proto && "
         "${{CC:-gcc}} {flags} *.c -Wl,--wrap=server_announce -ljansson -o results/raft")
FLAGS = ("-std=c23", "-D_GNU_SOURCE", "-pthread", "-g", "-ftrivial-auto-var-init=pattern", "-Wall", "-Wno-unused",
         "-Werror=return-type", "-Iresults", "-I/usr/include/nanopb")


def require_tools() -> None:
    require_compiler()
    if not (all(map(shutil.which, ("protoc", "protoc-gen-nanopb"))) and subprocess.run(
            [*shlex.split(COMPILER), "-E", *FLAGS, "-include", "jansson.h", "-include", "pb.h", "-xc", os.devnull],
            capture_output=True).returncode == 0):
        raise Refused(EXIT_MISSING, "the primer needs protoc, nanopb and Jansson: "
                      "apt-get install protobuf-compiler nanopb libnanopb-dev libjansson-dev")


def starter(design: str | None) -> tuple[dict[str, str], dict[str, str]]:
    """The files and the settings of a new lab. All files are in one folder, and keep the book's line numbers.
    Without a design it has both flows, and a copy of the sources to compare with."""
    if design and design not in FLOWS:
        raise Refused(EXIT_USAGE, f"the primer has no {design} design; choose {' or '.join(FLOWS)}")
    require_tools()
    flows = [name + ".c" for flow, name in FLOWS.items() if design in (flow, None)]
    sources = {name: read(ROOT, "tools", "primer", name) for name in (*flows, *SHARED)}
    sources["shim.c"] = read(HERE, "primer", "shim.c")
    files = {name: text.replace('#include "tools/primer/', '#include "') for name, text in sources.items()}
    files["primer.options"] += "Command.value   max_length:6000 # replaces the limit above, for lab 4's long commands\n"
    if design is None:
        files.update({"original/" + name: text for name, text in files.items()})
    flags = (*FLAGS, f"-DFLOW={FLOWS[design]}_flow") if design else FLAGS
    files["compile_flags.txt"] = "\n".join(flags) + "\n"  # for editors
    return files, {"build": BUILD.format(flags=" ".join(flags)), "command": "exec results/raft"}

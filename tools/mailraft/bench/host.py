"""Describes the machine and the programs of a benchmark run. Everything is read from them."""
import json
import os
import platform
import re
import subprocess
import sys
from pathlib import Path

from mailraft.bench import clusters, turns
from mailraft.harness import TOP


def output_of(*words: str) -> str:
    try:
        return subprocess.run(words, capture_output=True, text=True).stdout.strip()
    except OSError:
        return ""


def search(pattern: str, text: str) -> str:
    found = re.search(pattern, text, re.M)
    return found[1] if found else "unknown"


def version_of(program: str) -> str:
    return search(r"(\d+\.\d+\.\d+)", output_of(program, "--version"))


def machine(directory: str) -> dict[str, str]:
    """`directory` is on the disk that the servers use."""
    cpus = Path("/proc/cpuinfo").read_text()
    memory_kib = int(search(r"^MemTotal:\s+(\d+)", Path("/proc/meminfo").read_text()))
    return {"kind": "virtual machine" if re.search(r"^flags.* hypervisor\b", cpus, re.M) else "machine",
            "cores": str(len(os.sched_getaffinity(0))), "cpu": search(r"^model name\s*: (.*)", cpus),
            "memory": f"{memory_kib / 2 ** 20:.0f} GiB", "kernel": platform.release(),
            "system": platform.freedesktop_os_release().get("PRETTY_NAME", "Linux"),
            "file_system": output_of("findmnt", "-nfo", "FSTYPE", "--target", directory) or "unknown"}


def node_package_version(name: str) -> str:
    path = Path(turns.NODE_PATH, name, "package.json")
    return str(json.loads(path.read_text())["version"]) if path.exists() else "unknown"


def versions(build: str) -> dict[str, str]:
    return {"mailraft": version_of(os.path.join(build, "raftd")), "Redis": version_of("redis-server"),
            "current Redis": version_of(clusters.CURRENT_REDIS), "etcd": version_of("etcd"),
            "Node.js": version_of("node"), "ioredis": node_package_version("ioredis"),
            "BullMQ": node_package_version("bullmq"),
            "RQ": output_of(sys.executable, "-c", "import rq; print(rq.VERSION)") or "unknown"}


def commit() -> str:
    return output_of("git", "-C", TOP, "describe", "--always", "--dirty", "--exclude=*") or "unknown"

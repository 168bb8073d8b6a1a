"""Lists the names that programs can depend on: commands, flags, settings, fields, metrics and exit statuses.

    make interface

adds the names of the current build to test/compat/interface.txt. test_compat.py fails if a listed name is gone,
or a new one is not listed. `make abi` fails if a name of the latest release was deleted from the list, unless the
changelog's upgrade notes quote it."""
import json
import os
import re
import tempfile
import urllib.request
from pathlib import Path

from cluster import BUILD, CALM, RAFTCTL, RAFTDUMP, TOP, Cluster, free_http_base, run
from mailraft.harness.gateway import Gateway

LIST = Path(TOP, "test", "compat", "interface.txt")
TREE = Path(BUILD).parent.parent
PROGRAMS = "raftd raftdump raftcheck raftgate raftpipe raftsim raftcluster raftbench raftcompare raftrecord".split()
# Where each of the other programs lists its commands.
COMMANDS = {"raftctl": r"^  ([a-z][a-z-]+) +[a-z]", "raftlab": r"^    ([a-z]+)  +[a-z]",
            "raftstress": r"^    ([a-z][a-z-]+)\s\s+[a-z]"}
NOT_ERROR_CODES = "ACL CLIENT FIELDS GROUP HOST HTTP KEEPALIVE RESET RESP SIGINT SIGPIPE SIGQUIT STREAMS TLS".split()
SUBCOMMANDS = ("ACL", "CLIENT", "CLUSTER", "COMMAND", "CONFIG", "LATENCY", "MEMORY", "PUBSUB", "SCRIPT", "SLOWLOG")
# Which fields appear depends on the state of the cluster, so new ones are added by hand or by this script.
COMPLETE_KINDS = ("command", "error", "exit", "flag", "route", "setting")


def flags_of(program, *words):
    """Yields the flags, and returns the help text."""
    path = Path(BUILD, program) if Path(BUILD, program).is_file() else TREE / "tools" / program
    code, text = run(str(path), *words, "--help")
    assert code == 0, text
    for option in re.findall(r"^ {2,6}(-\S.*?)(?:  |$)", text, re.M):
        for flag in re.findall(r"(?:^|, )(--?[a-zA-Z][\w-]*)", option):
            yield " ".join(["flag", program, *words, flag])
    return text


def flags():
    for program in PROGRAMS:
        yield from flags_of(program)
    for program, pattern in COMMANDS.items():
        for command in re.findall(pattern, (yield from flags_of(program)), re.M):
            yield from flags_of(program, command)


def fields(value, path):
    """The paths of all fields in nested JSON, with server numbers replaced by N."""
    if isinstance(value, list):
        for element in value:
            yield from fields(element, path)
    elif isinstance(value, dict):
        for name, inner in value.items():
            field = path + " " + re.sub(r"(^|_)\d$", r"\1N", name)
            yield field
            yield from fields(inner, field)


def json_fields(label, *words):
    text = run(*words)[1].strip()
    while text:
        value, end = json.JSONDecoder().raw_decode(text)
        yield from fields(value, "json " + label)
        text = text[end:].lstrip()


def server_names(server, http_port):
    client = server.client()
    yield from ("command " + name for name in client.command())
    del client.response_callbacks["COMMAND"]
    for command in SUBCOMMANDS:
        for line in client.execute_command(command, "HELP"):
            yield from (f"command {command} {word}".lower() for word in re.findall(r"^[A-Z][A-Z-]+\b", line)
                        if word != command)
    yield from ("setting " + name for name in client.config_get("*"))
    yield from fields(client.info(), "info")
    yield from fields(client.info("raft"), "info")
    for route in re.findall(r'{"(/\w+)", tell_', (TREE / "server/raftd/web.c").read_text()):
        if route == "/leader" and server.info().get("raft_state") != "leader":
            continue
        with urllib.request.urlopen(f"http://127.0.0.1:{http_port}{route}") as reply:
            yield "route " + route
            yield from ("metric " + name for name in re.findall(r"^# TYPE (.*)", reply.read().decode(), re.M))


def gateway_names(directory, server):
    gateway = Gateway(BUILD, directory, [server.address])
    try:
        gateway.start()
        yield from ("metric " + name for name in re.findall(r"^# TYPE (.*)", gateway.get("/metrics")[1], re.M))
    finally:
        gateway.kill()


def cluster_names(directory):
    base = free_http_base(3)
    cluster = Cluster(directory, 3, CALM + "redis-mode cluster\nhttp-base 127.0.0.1:%d\n" % base)
    try:
        cluster.start().wait_for_leader().client().set("key", "value", ex=1000)
        cluster.wait_until_equal()
        for server in cluster.servers:
            yield from server_names(server, base + server.number)
        yield from gateway_names(directory, cluster[1])
        for words in ("status -w json", "member list -w json", "why --json", "log --json 1"):
            yield from json_fields("raftctl " + words.split()[0], RAFTCTL, "-c", cluster.config, *words.split())
        run(RAFTCTL, "-c", cluster.config, "snapshot", "1")
    finally:
        cluster.end_all()
    yield from json_fields("raftdump", RAFTDUMP, "--json", "--entries", cluster[1].data)


def source_names():
    for word, status in re.findall(r'X\(ERROR_\w+, "(.*?)", (\d+)\)', (TREE / "common/error.h").read_text()):
        yield f"exit {word} {status}"
    for key in re.findall(r"^#?([a-z][a-z-]+) ", (TREE / "cluster.conf").read_text(), re.M):
        yield "setting " + key
    for path in (*TREE.glob("server/**/*.[ch]"), *TREE.glob("server/kv/table/*.def")):
        for code in re.findall(r'"-?([A-Z]{3,}) [a-zA-Z%][a-z ]', path.read_text()):
            if code not in NOT_ERROR_CODES:
                yield "error " + code


def names(directory):
    return {*flags(), *cluster_names(os.path.join(directory, "cluster")), *source_names()}


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        LIST.write_text("".join(name + "\n" for name in sorted({*LIST.read_text().splitlines(), *names(scratch)})))

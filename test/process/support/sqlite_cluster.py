"""Runs tools/examples/library/replicated_sqlite.c on the servers of a test cluster."""
import os
import re
import subprocess
from pathlib import Path

from cluster import BUILD, TOP, die_with_parent, run, wait_until

SOURCE = Path(TOP, "tools", "examples", "library", "replicated_sqlite.c")
HEADER = SOURCE.with_name("deterministic_sqlite.h")
ROWS_PER_MIB = 256


def build(directory, name, replacements=()):
    text = SOURCE.read_text().replace(f'#include "{HEADER.name}"', HEADER.read_text())
    for old, new in replacements:
        assert old in text, old
        text = text.replace(old, new)
    program = Path(directory, name)
    program.with_suffix(".c").write_text(text)
    code, output = run("cc", "-O1", "-Wall", "-Wextra", "-Werror", f"-I{TOP}/server/include", f"{program}.c", "-o",
                       str(program), f"{BUILD}/libmailraft.so.0", f"-Wl,-rpath,{BUILD}", "-lsqlite3")
    assert code == 0, output
    return str(program)


def launch(server, program, **environment):
    with open(server.log_path, "ab") as log:
        server.process = subprocess.Popen([program, str(server.number), server.data, server.cluster.config],
                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
                                          preexec_fn=die_with_parent, env={**os.environ, **environment})


def send(server, sql):
    print(sql, file=server.process.stdin, flush=True)


def ask(server, sql):
    """Repeats what was certainly not executed, and reads that timed out."""
    def reply():
        send(server, sql)
        text = server.process.stdout.readline().rstrip("\n")
        assert text, server.log_text()[-2000:]
        return not re.match("no-leader|busy|unknown" if sql.startswith("SELECT") else "no-leader|busy", text) and text
    return wait_until(f"server {server.number} replies to {sql[:40]}", reply)


def must(server, sql):
    reply = ask(server, sql)
    assert reply.startswith("ok"), reply
    return reply


def stop(server):
    server.process.stdin.close()
    assert server.process.wait() == 0, server.log_text()[-2000:]
    server.process = None


def insert_sql(mib):
    return (f"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {mib * ROWS_PER_MIB}) "
            "INSERT INTO t(v) SELECT randomblob(4000) FROM n")


def grow(server, mib):
    must(server, "CREATE TABLE IF NOT EXISTS t(id INTEGER PRIMARY KEY, v BLOB)")
    for done in range(0, mib, 4):
        must(server, insert_sql(min(4, mib - done)))


def snapshot(server):
    must(server, "SELECT 1")
    with server.client(socket_timeout=None) as client:
        client.execute_command("RAFT.SNAPSHOT")


def database(server):
    return Path(server.data, "state.db").resolve()

"""Serves GET and SET from the replicated SQLite example, for raftstress: sqlite_resp.py PORT PROGRAM ARGUMENT...

The example is a child process that takes one line of SQL at a time. Keys and values must need no quoting."""
import os
import socketserver
import subprocess
import sys
import threading

TABLE = "CREATE TABLE IF NOT EXISTS kv(k TEXT PRIMARY KEY, v TEXT)"


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        while header := self.rfile.readline():
            words = [self.rfile.readline().decode().strip() for _ in range(2 * int(header[1:]))][1::2]
            self.wfile.write(execute(*words).encode() + b"\r\n")


def execute(command, key, value=None):
    sql = (f"SELECT v FROM kv WHERE k = '{key}'" if command.upper() == "GET" else
           f"{TABLE}; REPLACE INTO kv VALUES('{key}', '{value}')")
    with lock:
        print(sql, file=example.stdin, flush=True)
        reply = example.stdout.readline().rstrip("\n")
    if not reply.startswith("ok"):
        return "-" + reply
    found = reply[2:].strip(" |:")
    return "+OK" if value else f"${len(found)}\r\n{found}" if found else "$-1"


if __name__ == "__main__":
    lock = threading.Lock()
    example = subprocess.Popen(sys.argv[2:], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer.request_queue_size = 128
    server = socketserver.ThreadingTCPServer(("", int(sys.argv[1])), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    os._exit(example.wait() or 1)

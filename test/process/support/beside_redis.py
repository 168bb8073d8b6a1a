"""No test: a server of ours beside Debian's redis-server, and what both answer, byte by byte."""
import os
import re
import shlex
import shutil
import socket

from cluster import CALM, PATIENCE, Case, free_ports, wait_until
from mailraft.harness import launcher, resp
from mailraft.harness.resp import read_value


def talk(port, data):
    """All answers to these bytes, until the server has closed."""
    with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as connection:
        answers = []
        try:
            connection.sendall(data)
            connection.shutdown(socket.SHUT_WR)
            with connection.makefile("rb") as stream:
                while (value := read_value(stream)) is not None:
                    answers.append(value)
        except TimeoutError:
            raise
        except OSError:
            pass  # it closed on bytes that it did not want: shutdown() finds no connection any more
        return answers


def pack(text):
    return resp.command(shlex.split(text))


class BesideRedis(Case):
    """`self.one` is a cluster of one server, and redis-server answers at `self.redis_port`."""
    settings = CALM
    redis_program = "redis-server"
    redis_options = ()

    def setUp(self):
        super().setUp()
        if shutil.which(self.redis_program) is None:
            self.skipTest("redis-server is not installed (Debian: apt-get install redis-server)")
        self.one = self.cluster(1, self.settings).start()[1]
        self.redis_port, = free_ports(1)
        home = os.path.join(self.directory, "redis")
        os.mkdir(home)
        process = launcher.Process(
            [self.redis_program, "--port", str(self.redis_port), "--bind", "127.0.0.1", "--save", "",
             "--dir", home, *self.redis_options], home + ".log", self.redis_port)
        process.spawn()
        self.addCleanup(process.kill)

        def answers():
            try:
                return talk(self.redis_port, b"PING\r\n")
            except OSError:
                return None
        wait_until("redis-server answers", answers)
        (_, info), = talk(self.redis_port, b"INFO server\r\n")
        self.redis_version = re.search(r"redis_version:(\d+\.\d+)", info.decode())[1]

    def require_redis_7_0(self):
        """For behaviour that Redis has changed since 7.0, which mailraft follows."""
        if self.redis_version != "7.0":
            self.skipTest(f"the reference is Redis 7.0, but redis-server is {self.redis_version}")

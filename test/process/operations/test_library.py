"""libmailraft as a program finds it that was never near this tree: installed, found by pkg-config."""
import fcntl
import os
import re
import signal
import socket
import subprocess
import unittest
import urllib.request

import pytest

from cluster import BUILD, SLOW, TOP, Case, die_with_parent, free_ports, run, wait_until

pytestmark = pytest.mark.extended

EXAMPLES = os.path.join(TOP, "tools", "examples", "library")


@unittest.skipIf(SLOW > 1, "programs do not bring a sanitizer")
class Library(Case):
    def setUp(self):
        super().setUp()
        self.prefix = os.path.join(self.directory, "installed")
        self.environment = {"PATH": os.environ["PATH"], "HOME": self.directory,
                            "LD_LIBRARY_PATH": self.prefix + "/lib",
                            "PKG_CONFIG_PATH": self.prefix + "/lib/pkgconfig"}
        with open(os.path.join(BUILD, "library.lock"), "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # two tests at once must not build the same files
            self.install()

    def install(self):
        self.check("make", "-s", "-C", TOP, "B=" + os.path.relpath(BUILD, TOP),
                   "PREFIX=" + self.prefix, "install-library", env=os.environ)

    def check(self, *words, env=None):
        code, text = run(*words, env=env or self.environment, cwd=self.directory)
        self.assertEqual(code, 0, text)
        return text

    def build(self, source, *packages, name="example", static=False):
        """The words at its head, but for the name: warnings count, too."""
        output = os.path.join(self.directory, name)
        flags = self.check("pkg-config", "--cflags", *([] if static else ["--libs"]), "mailraft",
                           *packages).split()
        if static:
            flags += [self.prefix + "/lib/libmailraft.a", "-lssl", "-lcrypto"]
        self.check("gcc", "-Wall", "-Wextra", "-Werror", source, "-o", output, *flags, "-pthread")
        return output

    def example(self, name):
        """A copy of it whose servers have ports of this test's own."""
        with open(os.path.join(EXAMPLES, name)) as file:
            text = file.read()
        ports = dict(zip(sorted(set(re.findall(r"127\.0\.0\.1:(\d+)", text))), free_ports(3)))
        # In one pass, because a new port can contain an old one, as 17212 contains 7212.
        text = re.sub(r"\d+", lambda number: str(ports.get(number[0], number[0])), text)
        path = os.path.join(self.directory, name)
        with open(path, "w") as file:
            file.write(text)
        return path

    def start(self, *words):
        process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                   env=self.environment, cwd=self.directory,
                                   preexec_fn=die_with_parent)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def ask(self, process, line):
        process.stdin.write(line + "\n")
        process.stdin.flush()
        return process.stdout.readline().rstrip("\n")

    def ask_until(self, process, line, answer):
        """Until there is a leader: what was refused was not executed."""
        def asked():
            got = self.ask(process, line)
            if got != answer:
                self.assertRegex(got, "^no-leader: |^CLUSTERDOWN ")
            return got == answer
        wait_until("%r is answered" % line, asked)

    def check_counter(self, command):
        one, two, three = [self.start(*command, str(n)) for n in (1, 2, 3)]
        self.ask_until(one, "5", "5")
        self.assertEqual(self.ask(two, "6"), "11")
        self.assertEqual(self.ask(three, "-1"), "10")
        one.kill()
        one.wait()
        self.ask_until(two, "1", "11")
        one = self.start(*command, "1")  # it finds all in its directory, and in the others' logs
        self.ask_until(one, "1", "12")
        for process in (one, two, three):
            process.stdin.close()
            self.assertEqual(process.wait(), 0)

    def test_has_manual_pages(self):
        def page(name):
            with open(os.path.join(self.prefix, "share", "man", "man3", name + ".3")) as file:
                text = file.read()
            other = re.match(r"\.so man3/(\w+)\.3$", text)
            return page(other.group(1)) if other else text
        for name, words in (("mailraft", "a Raft server inside your own program"),
                            ("mailraft_do", "Returns when the command has been applied"),
                            ("mailraft_machine", "The log entry that contains a command")):
            self.assertIn(words, re.sub(r"\s+", " ", page(name)))

    def test_a_counter(self):
        self.check_counter([self.build(self.example("counter.c"))])

    def test_a_counter_in_python(self):
        path = self.example("counter.py")
        self.check_counter(["/usr/bin/python3", path])

    def test_a_journal(self):
        program = self.build(self.example("journal.c"))
        servers = [self.start(program, str(n)) for n in (1, 2, 3)]
        wait_until("a leader", lambda: self.ask(servers[0], "first").startswith("written as"))
        for number in range(30):
            self.assertRegex(self.ask(servers[number % 3], "line %d" % number), r"^written as \d+$")
        places = [os.path.join(self.directory, "journal.%d.txt" % n) for n in (1, 2, 3)]

        def read(path):
            with open(path) as file:
                return file.read()
        wait_until("all have written all", lambda: len(set(map(read, places))) == 1)
        self.assertEqual(re.findall("line (.*)", read(places[0])), [str(n) for n in range(30)])

    def test_locks(self):
        program = self.build(self.example("locks.c"))
        one, two, _ = [self.start(program, str(n)) for n in (1, 2, 3)]
        wait_until("a leader", lambda: self.ask(one, "free a nobody") == "free")
        first = self.ask(one, "lock a anna 60")
        self.assertRegex(first, r"^yes: \d+$")
        self.assertEqual(self.ask(two, "lock a ben 60"), "no: anna has it")
        self.assertEqual(self.ask(two, "lock a anna 60"), first)  # renewed, and still the same
        self.assertEqual(self.ask(one, "free a ben"), "no: anna has it")
        self.assertEqual(self.ask(one, "free a anna"), "free")
        self.assertRegex(self.ask(two, "lock a ben 1"), r"^yes: \d+$")
        wait_until("it ends by itself", lambda: self.ask(one, "lock a anna 60") != "no: ben has it")
        self.assertRegex(self.ask(one, "hello"), "^what")

    def test_an_island(self):
        program = self.start(self.build(self.example("island.c")))
        self.ask_until(program, "1 5", "5")
        self.assertEqual(self.ask(program, "2 6"), "11")
        self.assertEqual(self.ask(program, "cut 1"), "cut")
        self.assertRegex(self.ask(program, "1 100"), "^(no-leader|unknown): ")
        self.ask_until(program, "2 1", "12")
        self.assertEqual(self.ask(program, "3 1"), "13")
        self.assertEqual(self.ask(program, "heal"), "healed")
        # What it was given alone may be done late, and never twice.
        wait_until("it is back", lambda: re.match(r"\d", self.ask(program, "1 0")))
        self.assertIn(self.ask(program, "2 0"), ("13", "113"))
        program.stdin.close()
        self.assertEqual(program.wait(), 0)

    def test_accounts_in_the_simulator(self):
        flags = self.check("pkg-config", "--cflags", "mailraft").split()
        self.check("gcc", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC",
                   self.example("accounts.c"), "-o", "accounts.so", *flags)
        self.assertIn("5 run twice, in two processes, with the same replies",
                      self.check(os.path.join(BUILD, "raftsim"), "chaos", "--machine", "accounts.so",
                                 "--servers", "3", "--seconds", "5", "--seeds", "1..5"))

    def test_a_server_over_http(self):
        program = self.build(self.example("http.c"), "libmicrohttpd")
        ports = free_ports(3)
        servers = [self.start(program, str(n), str(port)) for n, port in enumerate(ports, 1)]

        def ask(number, data=None):
            try:
                with urllib.request.urlopen("http://localhost:%d/db/name" % ports[number - 1], data,
                                            timeout=30) as answer:
                    return answer.read()
            except OSError:
                return None
        def listens(port):
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        wait_until("all listen", lambda: all(map(listens, ports)))
        wait_until("it takes a value", lambda: ask(1, b"mail") is not None)
        self.assertEqual(ask(2), b"mail")
        servers[0].kill()
        wait_until("it goes on", lambda: ask(3, b"raft") is not None)
        self.assertEqual(ask(2), b"raft")
        for server in servers[1:]:
            server.send_signal(signal.SIGTERM)
            self.assertEqual(server.wait(), 0)

    @pytest.mark.nightly
    def test_links_statically_with_the_flags_of_pkg_config(self):
        flags = self.check("pkg-config", "--static", "--cflags", "--libs", "mailraft").split()
        self.assertLessEqual(set(self.check("pkg-config", "--static", "--libs", "libssl").split()), set(flags))
        self.check("gcc", "-static", os.path.join(EXAMPLES, "counter.c"), "-o", "static", *flags)

    def test_needs_no_lua(self):
        """A program builds and runs without Lua's headers and libraries."""
        self.assertNotIn("lua", self.check("pkg-config", "--static", "--libs", "mailraft").replace(self.prefix, ""))
        self.assertNotRegex(self.check("readelf", "-d", self.prefix + "/lib/libmailraft.so.0"), "lua|msgpack")
        undefined = self.check("nm", "-uj", self.prefix + "/lib/libmailraft.a").replace(self.prefix, "")
        self.assertNotRegex(undefined, "lua|msgpack")

    def test_shows_no_name_but_its_own(self):
        """And so a program may have any others: this one has those that the library uses inside."""
        headers = {"mailraft": "", "mailraft-http": ""}
        for name in os.listdir(self.prefix + "/include"):
            with open(os.path.join(self.prefix, "include", name)) as file:
                headers["mailraft-http" if "http" in name else "mailraft"] += re.sub(
                    r"/\*.*?\*/|^static inline.*?^}", "", file.read(), flags=re.S | re.M)
        for library, file, flag in [(library, "lib%s%s" % (library, end), flag) for library in headers
                                    for end, flag in ((".a", "-g"), (".so.0", "-D"))]:
            declared = set(re.findall(r"^(?!typedef)[^\n#]*?\b(mailraft_[a-z_]+)\(", headers[library],
                                      re.M))
            declared -= {"mailraft_machine", "mailraft_draw"}  # the program's
            text = self.check("nm", flag, "--defined-only", "--format=posix",
                              self.prefix + "/lib/" + file)
            names = set(re.findall(r"^([A-Za-z]\w*)(?:@@MAILRAFT_0)? [A-Z] ", text, re.M))
            self.assertEqual(names - {"MAILRAFT_0"}, declared, file)
        clashing = os.path.join(self.directory, "clashing.c")
        taken = ["server_create", "server_run", "raft_init", "log_append", "mutex_lock", "buffer_init",
                 "memory_alloc", "storage_open", "command_create", "pb_encode", "crc32c", "error_set",
                 "lua_newstate", "luaH_get", "luaopen_cjson"]
        with open(clashing, "w") as file:
            file.write("#include <stdlib.h>\n" + "".join(
                "void %s(void); void %s(void) { abort(); }\n" % (name, name) for name in taken))
        with open(os.path.join(EXAMPLES, "counter.c")) as file, open(clashing, "a") as to:
            to.write(file.read())
        program = self.build(clashing, static=True)
        process = self.start(program, "1")
        process.stdin.close()
        self.assertEqual(process.wait(), 0)


if __name__ == "__main__":
    unittest.main()

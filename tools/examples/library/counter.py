#!/usr/bin/python3
"""counter.py - the counter of counter.c in Python, through ctypes; they may share one cluster.

    ./counter.py 1     # and in two more terminals ./counter.py 2 and ./counter.py 3
"""
import ctypes as c
import sys

library = c.CDLL("libmailraft.so.0")


class Writer(c.Structure):
    pass


Writer._fields_ = [("size", c.c_size_t),
                   ("write", c.CFUNCTYPE(None, c.POINTER(Writer), c.c_char_p, c.c_size_t))]
CREATE = c.CFUNCTYPE(c.c_void_p, c.c_void_p)
DESTROY = c.CFUNCTYPE(None, c.c_void_p)
APPLY = c.CFUNCTYPE(None, c.c_void_p, c.c_void_p, c.POINTER(c.c_char), c.c_size_t, c.POINTER(Writer))


class Machine(c.Structure):  # as far as this one goes: the library sees by its size what is not there
    _fields_ = [("size", c.c_size_t), ("context", c.c_void_p), ("create", CREATE),
                ("destroy", DESTROY), ("apply", APPLY)]


class Options(c.Structure):
    _fields_ = [("size", c.c_size_t), ("id", c.c_uint32), ("config", c.c_char_p),
                ("config_file", c.c_char_p), ("data", c.c_char_p), ("founding", c.c_int),
                ("start", c.c_char_p), ("consent", c.c_uint), ("design", c.c_char_p),
                ("machine", c.POINTER(Machine))]


class Answer(c.Structure):
    _fields_ = [("size", c.c_size_t), ("data", c.c_char_p), ("data_size", c.c_size_t)]


class Error(c.Structure):
    _fields_ = [("size", c.c_size_t), ("result", c.c_int), ("server", c.c_uint32),
                ("text", c.c_char * 768)]


def made(kind, **values):
    return kind(size=c.sizeof(kind), **values)


sums = {}


def create(_):
    sums[len(sums) + 1] = 0
    return len(sums)


def apply(state, _entry, command, size, answer):
    sums[state] += int(command[:size])
    text = b"%d" % sums[state]
    answer.contents.write(answer, text, len(text))


MAILRAFT_AUTO = 5
number = int(sys.argv[1])
machine = made(Machine, create=CREATE(create), destroy=DESTROY(lambda state: None), apply=APPLY(apply))
options = made(Options, id=number, data=b"counter.data/%d" % number, founding=MAILRAFT_AUTO,
               config=b"server 1 127.0.0.1:7201\nserver 2 127.0.0.1:7202\nserver 3 127.0.0.1:7203\n",
               machine=c.pointer(machine))
server, error, answer = c.c_void_p(), made(Error), made(Answer)
if (library.mailraft_create(c.byref(options), c.byref(server), c.byref(error)) or
        library.mailraft_start(server, c.byref(error))):
    sys.exit("counter: " + error.text.decode())
for line in sys.stdin:
    words = line.strip().encode()
    failed = library.mailraft_do(server, words, len(words), c.byref(answer), c.byref(error))
    print(error.text.decode() if failed else answer.data.decode(), flush=True)
library.mailraft_destroy(server)

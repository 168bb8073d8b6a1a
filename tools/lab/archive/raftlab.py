"""Creates and grades the Raft labs. README.md is the handout."""
import importlib
import os
import sys

OLDEST_PYTHON = (3, 9)
TOOLS = os.path.join(os.path.dirname(os.path.realpath(__file__)), "grader", "tools")

if sys.version_info < OLDEST_PYTHON:
    sys.exit("raftlab: this is Python %d.%d; install %d.%d or later" % (sys.version_info[:2] + OLDEST_PYTHON))
if not os.path.isdir(TOOLS):
    sys.exit("raftlab: %s is missing; unpack the whole archive, and leave raftlab.py in it" % TOOLS)
sys.path.insert(0, TOOLS)
sys.dont_write_bytecode = True
importlib.import_module("mailraft.lab.cli").launch()

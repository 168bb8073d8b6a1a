"""A small scenario that needs much memory gets an error that names the limit."""
import os
import resource
import subprocess
import tempfile
import unittest

import pytest

from cluster import BUILD

pytestmark = pytest.mark.extended

CAP_BYTES = 128 << 20


def play_capped(text):
    with tempfile.NamedTemporaryFile("w", suffix=".scn") as scenario:
        scenario.write(text)
        scenario.flush()
        return subprocess.run([os.path.join(BUILD, "raftsim"), "play", scenario.name], capture_output=True, text=True,
                              preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (CAP_BYTES, CAP_BYTES)),
                              timeout=120)


@unittest.skipIf(BUILD.rstrip("/").endswith("san"), "a sanitizer needs more address space than the cap")
class Limits(unittest.TestCase):
    def test_expansion_is_refused_while_parsing(self):
        for text in ('set x "x"*16000000\n' * 350, 'log 1 "1 "*8000000\n'):
            done = play_capped(text)
            self.assertEqual(done.returncode, 65, done.stderr)
            self.assertRegex(done.stdout, r"scn:\d+: .* limit of 40 MiB")

    def test_a_run_that_outgrows_the_cap_names_it(self):
        for text in ('elect 1\nrepeat 1000 {\nasync A set x "x"*1000000\n}\n',
                     "repeat 1000000 {\nrepeat 1000 {\nafter 1s heal\n}\n}\n",
                     "cluster 32\ndesign dispatch\nrun 1s\n"):
            done = play_capped(text)
            self.assertEqual(done.returncode, 71, done.stderr)
            self.assertIn("limit of 128 MiB", done.stderr)

    def test_large_terms_keys_and_values_fit(self):
        for text in ("term 1 4000000000\nelect 1\n", 'elect 1\nexpect value "k"*1000 nil on 1\n',
                     'elect 1\nset x "x"*5000000\nexpect answer error\n'):
            done = play_capped(text)
            self.assertEqual(done.returncode, 0, done.stderr)

    def test_memory_of_the_parent_is_not_counted(self):
        ballast = b"x" * CAP_BYTES
        done = play_capped('elect 1\nset x "x"*5000000\n')
        del ballast
        self.assertEqual(done.returncode, 0, done.stderr)

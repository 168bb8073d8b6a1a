"""The build as users and contributors meet it: warnings, the packages of `tools/setup package`, and clangd."""
import os
import re
from pathlib import Path

import pytest
from cluster import TOP, Case, run

pytestmark = pytest.mark.extended


class Build(Case):
    def make(self, *words):
        """Runs make outside CI's environment, with a header that causes a warning in every file."""
        Path(self.directory, "warns.h").write_text("static int planted_warning;\n")
        environment = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}
        return run("make", "-C", TOP, "VARIANT=release", f"B={self.directory}",
                   f"CPPFLAGS=-Wunused-variable -include {self.directory}/warns.h", *words,
                   env={**environment, "WERROR": ""})

    def test_a_warning_stops_only_a_build_that_asks_for_it(self):
        target = f"{self.directory}/common/rng.o"
        self.assertEqual(self.make(f"{self.directory}/flags")[0], 0)
        code, text = self.make(target)
        self.assertEqual(code, 0, text)
        self.assertIn("planted_warning", text)
        for _ in range(2):  # the object exists, and is newer than its source
            code, text = self.make("WERROR=-Werror", target)
            self.assertNotEqual(code, 0, text)
            self.assertIn("planted_warning", text)

    def test_make_check_treats_warnings_as_errors(self):
        code, text = self.make("-k", "-o", "lint-quick", "MAKE=true", "check", f"{self.directory}/common/rng.o")
        self.assertNotEqual(code, 0, text)
        self.assertRegex(text, "planted_warning.*-Werror")

    def packages_of_setup(self, gcc_version):
        folder = Path(self.directory, gcc_version)
        folder.mkdir()
        for name, script in (("dpkg-query", "exit 1"), ("id", "echo 0"), ("apt-get", 'echo "apt-get $*"'),
                             ("gcc", "echo " + gcc_version)):
            (folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (folder / name).chmod(0o755)
        for name in ("dirname", "nproc", "grep", "env"):
            (folder / name).symlink_to(f"/usr/bin/{name}")
        code, text = run(f"{TOP}/tools/setup", "package", env={"PATH": str(folder)})
        self.assertEqual(code, 0, text)
        return set(re.search(r"apt-get install .*--no-install-recommends (.*)", text)[1].split())

    def test_an_old_compiler_is_refused_by_make_and_replaced_by_setup(self):
        self.assertEqual(self.packages_of_setup("14") - self.packages_of_setup("16.2.0"), {"clang-22"})
        code, text = self.make(f"CC={self.directory}/14/gcc", f"{self.directory}/common/rng.o")
        self.assertNotEqual(code, 0, text)
        self.assertIn("needs GCC 16 or clang 22", text)

    def test_setup_package_installs_only_build_dependencies(self):
        installed = self.packages_of_setup("16")
        control = Path(TOP, "tools/package/debian/control").read_text().split("\n\n")[0]
        needed = {item.split()[0] for item in control.partition("Build-Depends:")[2].split(",")}
        self.assertEqual(needed - installed, {"debhelper-compat", "pkgconf"})  # debhelper and pkg-config provide them
        self.assertEqual(installed - needed, {"build-essential", "debhelper", "git", "pkg-config"})

    def test_clangd_parses_each_kind_of_source(self):
        for source in ("server/per_state/leader.c", "server/rules/raft.h", "server/peers/codec.c",
                       "tools/examples/library/accounts.c", "test/unit/rules/check_append.c",
                       "test/unit/step/step_table_others.h", "test/unit/support/snapshot_unit.h"):
            code, text = run("clangd-22", f"--check={TOP}/{source}", "--check-lines=1")
            self.assertIn("All checks completed, 0 errors", text)

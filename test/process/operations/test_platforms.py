"""What differs on other platforms: the place of nanopb's headers, and Arm's CRC instructions."""
import glob
import os
import shutil
from pathlib import Path

import pytest

from cluster import TOP, Case, run

pytestmark = pytest.mark.extended


class Platforms(Case):
    def test_nanopb_headers_in_a_subdirectory(self) -> None:
        """Debian 13 has them in include/nanopb."""
        include = Path(self.directory, "include")
        (include / "nanopb").mkdir(parents=True)
        for header in glob.glob("/usr/include/pb*.h") + glob.glob("/usr/include/nanopb/pb*.h"):
            shutil.copy(header, include / "nanopb")
        build = os.path.join(self.directory, "build")
        code, text = run("make", "-n", "B=" + build, f"CPPFLAGS=-I{include}", build + "/server/peers/codec.o",
                         cwd=TOP, env={"PATH": os.environ["PATH"]})
        self.assertEqual(code, 0, text)
        self.assertRegex(text, f"-isystem {include}/nanopb .*codec.c")

    @pytest.mark.nightly
    def test_arm_uses_its_crc_instructions(self) -> None:
        program, log = os.path.join(self.directory, "crc"), Path(self.directory, "executed")
        code, text = run("clang-22", "--target=aarch64-linux-gnu", "-std=c23", "-D_GNU_SOURCE", "-O2", "-Wall",
                         "-Wextra", "-Wconversion", "-Werror", "-static", "-I.", "test/process/support/crc32c_arm.c",
                         "common/crc32c.c", "-o", program, cwd=TOP)
        self.assertEqual(code, 0, text)
        self.assertEqual(run("qemu-aarch64", "-d", "in_asm", "-D", str(log), program), (0, "agree\n"))
        self.assertIn("crc32cx", log.read_text())

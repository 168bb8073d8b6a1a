"""Finds the built Debian packages, and derives later versions from them."""
import glob
import os
import re

from cluster import run

PACKAGES = os.environ.get("PACKAGES", "")
RESTART_FAILED = r"mailraft: mailraft@\d+"  # begins every complaint of mailraft.postinst


def package(name):
    found = glob.glob(os.path.join(PACKAGES, name + "_*.deb"))
    assert len(found) == 1, "%s: %r" % (name, found)
    return found[0]


def later_package(directory):
    """The same programs as a later version: the path of that package."""
    tree = os.path.join(directory, "tree")
    code, text = run("dpkg-deb", "--raw-extract", package("mailraft"), tree)
    assert code == 0, text
    control = os.path.join(tree, "DEBIAN", "control")
    with open(control) as file:
        lines = re.sub(r"(?m)^Version: (.*)$", r"Version: \1+next", file.read())
    with open(control, "w") as file:
        file.write(lines)
    path = os.path.join(directory, "mailraft_next.deb")
    code, text = run("dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, path)
    assert code == 0, text
    return path

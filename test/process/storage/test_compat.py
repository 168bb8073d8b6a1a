"""Data written at every earlier feature level opens whole, and no public name disappears unannounced."""
import json
import os
import re
import subprocess
from pathlib import Path

import pytest
import redis

import interface
from cluster import RAFTCTL, RAFTDUMP, Case, run, wait_until
from fixtures import (FIXTURES, LEVEL_EXPIRY, LEVEL_GROUPS, LEVEL_RELEASED, LEVEL_USERS, SAME_LEVEL, contents,
                      fixture_cluster, fixture_file, lua_fingerprint, newest_level, state)

pytestmark = pytest.mark.extended


class StoredData(Case):
    def compare(self, server, level, expected):
        found = contents(server, level)
        self.assertGreater(len(found), 40)
        self.assertEqual(set(found), set(expected["keys"]))
        for key, (value, revision, ttl, *details) in expected["keys"].items():
            name = bytes.fromhex(key.rpartition(":")[2])
            self.assertEqual(found[key][:2], [value, revision], name)
            self.assertAlmostEqual(found[key][2], ttl, delta=0 if ttl == -1 else 600, msg=name)
            self.assertEqual(found[key][3:], details, name)
        if level >= LEVEL_GROUPS:
            self.assertEqual(state(server, level), expected["state"])
        for prefix, session in expected["sessions"].items():
            if level >= LEVEL_EXPIRY:
                retry = ("RAFT.DO", session, 1, "INCRBY", prefix + ":once", 7)
                self.assertEqual(server.client().execute_command(*retry), 7)
            if level >= LEVEL_USERS:
                user = server.client(username=prefix, password="password")
                self.assertEqual(user.get(prefix + ":once"), "7")
                self.assertRaises(redis.exceptions.NoPermissionError, user.get, "other")
                self.assertNotIn("deleted", server.client().acl_users())

    def succeeds(self, *words):
        code, text = run(*words)
        self.assertEqual(code, 0, text)

    def check_level(self, level, scripts=True, version=""):
        cluster = fixture_cluster(self.cluster(), level, scripts, version)
        subprocess.run(["tar", "--no-same-owner", "-xf", fixture_file(level, scripts, version)],
                       cwd=cluster.directory, check=True)
        with open(cluster.config, "a") as config:  # the fixture's TTLs must not depend on its age
            config.write("ttl-counts-outages no\n")
        expected = json.loads(Path(cluster.directory, "expected.json").read_text())
        for server in cluster.servers:
            self.succeeds(RAFTDUMP, server.data)
        # A cluster that has run scripts refuses another build of Lua, such as that of arm64. Its backup still opens.
        replays = expected.get("lua") in (None, lua_fingerprint())
        if replays:
            self.check_directories(cluster, level, expected)
        else:
            self.check_refusal(cluster, expected["lua"])
        self.check_backup(os.path.join(cluster.directory, "backup.snap"), level, expected["backup"])
        if replays and level >= LEVEL_GROUPS:
            recovered = os.path.join(cluster.directory, "recovered.snap")
            self.succeeds(RAFTCTL, "backup", "--from", os.path.join(cluster.directory, "archive"),
                          "--through", expected["backup_date"], recovered)
            self.check_backup(recovered, level, expected["backup"])

    def check_refusal(self, cluster, fingerprint):
        for server in cluster.servers:
            code, text = run(*server.words())
            self.assertEqual(code, 78, text)
            self.assertIn(fingerprint, text)

    def check_directories(self, cluster, level, expected):
        for server in cluster.servers:
            server.start()
        wait_until("the newest level is active",
                   lambda: all(server.info().get("raft_feature_level") == newest_level() for server in cluster.servers))
        for server in cluster.servers:  # the leader's copy serves the reads
            wait_until("it leads", lambda: run(RAFTCTL, "-c", cluster.config, "transfer", str(server.number))[0] == 0)
            self.compare(server, level, expected["data"])
        self.succeeds(RAFTCTL, "-c", cluster.config, "snapshot", "1")
        cluster[1].kill()
        cluster[1].start()
        for prefix, session in expected["data"]["sessions"].items() if level >= LEVEL_EXPIRY else ():
            cluster[3].client().execute_command("RAFT.SESSION", "CLOSE", session)
            wait_until("the bound key is deleted", lambda: not cluster[3].client().exists(prefix + ":6"))
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def check_backup(self, backup, level, expected):
        self.succeeds(RAFTCTL, "backup", "--verify", backup)
        restored = self.cluster(count=1, name="restored-" + Path(backup).stem)
        self.succeeds(*restored[1].words("--restore", backup, "--subtract-age", "0s"))
        restored[1].start()
        self.compare(restored.wait_for_leader(), level, expected)


# Raising the feature level without adding the previous level's fixture fails here.
for number in range(max(newest_level(), LEVEL_RELEASED + 1)):
    setattr(StoredData, f"test_level_{number}", lambda self, level=number: self.check_level(level))
    if number >= LEVEL_GROUPS:
        setattr(StoredData, f"test_level_{number}_without_scripts",
                lambda self, level=number: self.check_level(level, scripts=False))
for release in SAME_LEVEL:
    setattr(StoredData, "test_release_" + release.replace(".", "_"),
            lambda self, version=release: self.check_level(SAME_LEVEL[version], version=version))


class Interface(Case):
    def test_no_public_name_is_removed(self):
        listed = set(interface.LIST.read_text().splitlines())
        self.assertEqual({name.split()[0] for name in listed},
                         {"command", "error", "exit", "flag", "info", "json", "metric", "route", "setting"})
        found = interface.names(self.directory)
        self.assertEqual(sorted(listed - found), [])
        self.assertEqual(sorted(name for name in found - listed if name.split()[0] in interface.COMPLETE_KINDS), [],
                         "run `make interface` to list these names")

    def notes(self, text):
        """The upgrade notes of a changelog that has `text` in those since release 1.0."""
        changelog, notes = Path(self.directory, "changelog"), Path(self.directory, "notes")
        others = "`struct mailraft_x` `mailraft_f()` `--old` `old_total`\n"
        changelog.write_text(f"## 1.1\n### Upgrade notes\n{text}\n### New\n{others}## 1.0 (date)\n"
                             f"### Upgrade notes\n{others}")
        notes.write_text(run(os.path.join(FIXTURES, "upgrade-notes"), changelog, "1.0")[1])
        return notes

    def test_a_removed_name_needs_an_upgrade_note(self):
        old, new = Path(self.directory, "old"), Path(self.directory, "new")
        old.write_text("command get\nflag raftd --old\nmetric old_total counter\n")
        new.write_text("command get\ncommand set\n")
        for text, status in (("Drop `raftd --old` and `old_total`.", 0), ("Drop `raftd --old`.", 1), ("", 1),
                             ("Drop `--older` and `old_total`.", 1), ("Drop --old and old_total.", 1)):
            code, output = run(os.path.join(FIXTURES, "compare-names"), old, new, self.notes(text))
            self.assertEqual(code, status, text + output)

    def library(self, members, function="mailraft_f"):
        """A library with one public structure, and the folder of its header."""
        folder = Path(self.directory, re.sub(r"\W", "_", members + function))
        folder.mkdir(exist_ok=True)
        (folder / "x.h").write_text("struct mailraft_x { long size; %s; };" % members)
        (folder / "x.c").write_text('#include "x.h"\nlong %s(struct mailraft_x *x) { return x->size; }' % function)
        subprocess.run(["cc", "-g", "-shared", folder / "x.c", "-o", folder / "x.so"], check=True)
        return folder / "x.so", folder

    def test_the_abi_check_accepts_only_appended_members(self):
        old = self.library("long a, b")
        for members, status in (("long a, b, c", 0), ("long a, c, b", 1), ("long b, a, c", 1), ("int a; long b", 1),
                                ("long a", 1)):
            code, text = run(os.path.join(FIXTURES, "compare-abi"), *old, *self.library(members), self.notes(""))
            self.assertEqual(code, status, members + text)

    def test_the_abi_check_accepts_a_break_that_the_upgrade_notes_quote(self):
        old = self.library("long a, b")
        for new, quoted in ((self.library("long b, a"), "`struct mailraft_x`"),
                            (self.library("long a, b", "mailraft_g"), "`mailraft_f()`")):
            for text, status in ((quoted, 0), ("`struct mailraft_y` `mailraft_h()`", 1)):
                code, output = run(os.path.join(FIXTURES, "compare-abi"), *old, *new, self.notes(text))
                self.assertEqual(code, status, text + output)

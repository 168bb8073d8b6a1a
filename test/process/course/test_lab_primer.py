"""`raftlab new --primer`: the copy passes labs 1 to 3, and a student's changes decide its grade."""
import os
from pathlib import Path

import pytest

import lab_tool
from cluster import TOP
from lab_tool import RELEASE_ONLY, edit, failures, raftlab

pytestmark = [pytest.mark.extended, RELEASE_ONLY]
SYNC = "    storage_sync(&server->storage);\n"
SEND = "        network_send(&server->outbox.first->message);\n"
# The handout's table: lab, test, rule, and edits.
BREAKS = {
    "two votes": (1, "two-candidates", "one vote per term", [("rules.c", "may_vote && is_up", "is_up")]),
    "fixed timeout": (1, "split-votes", "random timeouts", [("rules.c", "random() % ELECTION_TIMEOUT_MS", "0")]),
    "longer log": (2, "up-to-date", "leader completeness",
                   [("rules.c", "request->last_log_term != last_term", "false")]),
    "store again": (2, "late-append", "committed entries stay",
                    [("rules.c", "!has_entry(storage, index, request->entries[i].term)", "true")]),
    "old term": (2, "figure-8", "leader completeness",
                 [("rules.c", "storage->log[index].term != storage->current_term", "false")]),
    "send first": (3, "voter-restarts", "commit needs a quorum",
                   [("server.c", SYNC, ""), ("server.c", SEND, SEND + SYNC)]),
}


def new(directory, edits=(), design="per-state"):
    assert raftlab("new", 1, "--primer", "--design", design, directory).returncode == 0
    edit(directory, edits)


def grade(directory, lab, *words):
    return lab_tool.grade(directory, "--lab", lab, *words)


@pytest.mark.parametrize("design, lab", [
    ("per-state", 1), ("per-state", 2), ("per-state", 3), ("dispatch", 2),
    pytest.param("dispatch", 1, marks=pytest.mark.nightly), pytest.param("dispatch", 3, marks=pytest.mark.nightly)])
def test_the_primer_gets_full_marks(tmp_path, design, lab):
    new(tmp_path / "my raft", design=design)
    result = grade(tmp_path / "my raft", lab)
    assert (failures(result), result["points"], result["real_time"]) == ({}, 100, False)


def test_the_copy_has_one_flow_and_the_books_lines(tmp_path):
    new(tmp_path, design="dispatch")
    assert {path.name for path in tmp_path.glob("*.c")} == {"dispatch.c", "rules.c", "server.c", "mailbox.c", "shim.c"}
    for name in ("dispatch.c", "rules.c"):
        assert (tmp_path / name).read_text() == Path(TOP, "tools/primer", name).read_text().replace("tools/primer/", "")


@pytest.mark.parametrize("name", BREAKS)
def test_each_change_of_the_handout_breaks_its_rule(tmp_path, name):
    lab, test, rule, edits = BREAKS[name]
    new(tmp_path, edits)
    assert failures(grade(tmp_path, lab, test))[test]["rule"] == rule


@pytest.mark.nightly
def test_a_no_op_and_a_new_field_need_no_change_of_the_shim(tmp_path):
    new(tmp_path, [
        ("primer.proto", "  bool success = 12;", "  bool success = 12; uint64 length = 15;"),
        ("rules.c", ".mismatch_index = index}", ".mismatch_index = index, .length = storage->last_index + 1}"),
        ("rules.c", "*next_index = reply->mismatch_index;",
         "assert(reply->length > 0); *next_index = MAX(*match_index + 1, MIN(reply->mismatch_index, reply->length));"),
        ("rules.c", "    send_heartbeats(server, &progress);\n",
         "    struct storage *storage = &server->storage;\n"
         "    storage_set_last_entry(storage, storage->last_index + 1, &(Entry){.term = storage->current_term});\n"
         "    send_heartbeats(server, &progress);\n")])
    assert failures(grade(tmp_path, 2)) == {}
    assert raftlab("play", tmp_path, "figure-7", "--lab=2", "--time-limit=60").returncode == 0
    assert '"length": ' in (tmp_path / "results/figure-7.txt").read_text()


def test_a_field_that_the_shim_cannot_carry_is_a_compile_error(tmp_path):
    new(tmp_path, [("primer.proto", "  bool success = 12;", "  bool success = 12; repeated uint64 hints = 15;"),
                   ("primer.options", "Message.entries", "Message.hints max_count:2\nMessage.entries")])
    failure = failures(grade(tmp_path, 1, "one-server"))["one-server"]
    assert failure["rule"] == "compile error" and "shim.c cannot carry the field hints" in failure["seen"]


def test_lab_4_fails_for_want_of_snapshots(tmp_path):
    new(tmp_path)
    assert failures(grade(tmp_path, 4, "compaction"))["compaction"]["rule"] == "compaction"


@pytest.mark.nightly
def test_it_also_runs_in_real_time(tmp_path):
    new(tmp_path)
    result = grade(tmp_path, 2, "--real-time", "agreement")
    assert (failures(result), result["real_time"]) == ({}, True)


def test_wrong_usage_makes_no_directory(tmp_path):
    for words, options, status, complaint in ((["--design=step"], {}, 64, "choose per-state or dispatch"),
                                              (["--solved"], {}, 64, "not allowed with"),
                                              ([], {"env": {"PATH": str(tmp_path)}}, 66, "install GCC 16")):
        done = raftlab("new", 1, "--primer", tmp_path / "lab", *words, **options)
        assert (done.returncode, os.listdir(tmp_path)) == (status, []) and complaint in done.stderr, done.stderr

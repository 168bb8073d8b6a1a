"""raftstress reads scenarios through `raftsim parse`. No server runs."""
import json
from pathlib import Path

import pytest

from cluster import BUILD, TOP, run
from mailraft.harness.scenario import Unplayable
from mailraft.lab.scenario_words import Splitter
from mailraft.stress import play

pytestmark = pytest.mark.extended
RAFTSIM = Path(BUILD, "raftsim")


def read(directory, text):
    (directory / "a.scn").write_text(text)
    return play.read(str(directory / "a.scn"), "proxy", BUILD)


def test_raftsim_prints_the_words_of_each_line():
    code, text = run(RAFTSIM, "parse", input='\ufeff# a\ncluster 5\r\n\n set "" "é\t\\"\\\\#"*2 # b')
    assert code == 0
    assert json.loads(text) == {"error": None, "lines": [[2, ["cluster", "5"]], [4, ["set", "", 'é\t"\\#' * 2]]]}
    for wrong, message in (("jump", ':1: "jump"'), ('set k "\0"', "NUL"), (" " * (16 << 20), "16 MiB")):
        code, text = run(RAFTSIM, "parse", input=wrong)
        assert code == 65 and message in text


@pytest.mark.parametrize("statement", ["stall 1 -> 2", "config 1 heartbeat 20ms", "paper", "expect available",
                                       "after 1s diverge 2", "async a transfer 2", 'pipe a do "PING"', "timers off",
                                       "expect stopped 1 code io"])
def test_a_statement_that_real_servers_cannot_play_is_called_simulator_only(tmp_path, statement):
    with pytest.raises(Unplayable, match="a.scn:2: .*simulator-only"):
        read(tmp_path, f"cluster 3\n{statement}\njump\n")


@pytest.mark.parametrize("text, message", [("heal\njump 2", '"jump" is not a valid statement'),
                                           ('run 2m\nset k "v', "unterminated string"),
                                           ("run 2m\njump 2", '"jump" .* unknown or simulator-only')])
def test_a_syntax_error_is_reported_with_its_line(tmp_path, text, message):
    with pytest.raises(Unplayable, match="a.scn:2: " + message):
        read(tmp_path, text)


@pytest.mark.parametrize("statement", ["run 2m", "append k v", "member add 4", 'set k {"a":1}', r'set "\k" "v"*0'])
def test_a_playable_statement_outside_the_grammar_gets_a_warning(tmp_path, capsys, statement):
    assert read(tmp_path, statement).lines == [(1, Splitter().split(statement), None)]
    assert "a.scn:1: " in capsys.readouterr().err


def test_the_labs_split_their_scenarios_as_raftsim_does():
    texts = [path.read_text() for path in Path(TOP, "tools/lab/scenarios").glob("*.scn")]
    assert texts
    for text in texts:
        lines = enumerate(map(Splitter().split, text.splitlines()), 1)
        assert json.loads(run(RAFTSIM, "parse", input=text)[1])["lines"] == [[*line] for line in lines if line[1]]

"""raftctl names the command that a typo most likely means."""
import pytest

from cluster import RAFTCTL, Case, run

pytestmark = pytest.mark.extended


class Typos(Case):
    def refusal(self, *words):
        code, text = run(RAFTCTL, *words)
        self.assertEqual(code, 64, text)
        return text

    def test_the_nearest_command_is_suggested(self):
        for typed, meant in ("helth", "health"), ("satus", "status"), ("Backup", "backup"), ("members", "member"):
            self.assertIn(f'unknown command "{typed}"; did you mean "{meant}"?', self.refusal(typed))
        self.assertIn('unknown action "aply"; did you mean "apply"?', self.refusal("deploy", "aply"))

    def test_another_word_gets_no_suggestion(self):
        for words in ["xylophone"], ["deploy", "xylophone"], ["x" * 5000]:
            self.assertNotIn("did you mean", self.refusal(*words))

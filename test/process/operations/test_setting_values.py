"""Values of settings as users type them, and as tools send them back."""
from pathlib import Path

import redis

from cluster import RAFTD, Case, run


class SettingValues(Case):
    def test_config_set_accepts_every_value_of_config_get(self):
        client = self.cluster(1).start()[1].client()
        before = client.config_get("*")
        self.assertLessEqual({"appendonly", "save", "segment-bytes", "maxmemory"}, set(before))
        for name, value in before.items():
            self.assertTrue(client.config_set(name, value))
        self.assertEqual(client.config_get("*"), before)
        self.assertTrue(client.config_set("eviction-databases", "none"))  # reported if the voters' lines are disjoint
        self.assertEqual(client.config_get("eviction-databases"), {"eviction-databases": "none"})
        self.assertTrue(client.config_set("APPENDONLY", "YES", "slowlog-max-len", 7))
        for name, value, cause in (("appendonly", "no", "before the reply"), ("save", "900 1", "raftctl backup"),
                                   ("segment-bytes", "128MiB", "cannot be changed")):
            with self.assertRaisesRegex(redis.ResponseError, cause):
                client.config_set("slowlog-max-len", 8, name, value)
        self.assertEqual(client.config_get("slowlog-max-len"), {"slowlog-max-len": "7"})

    def test_a_list_may_be_quoted(self):
        settings = {"leader-priority": "1=10 3=0", "dial": "8 a:1 9 b:2"}
        client = self.cluster(1, "".join(f'{name} "{value}"\n' for name, value in settings.items())).start()[1].client()
        self.assertEqual(client.config_get(*settings), settings)

    def test_a_binary_gpg_file_is_no_password(self):
        secret = Path(self.directory, "secret")
        server = self.cluster(1, f"requirepass-file {secret}\n")[1]
        for header in "8c0d04090302", "845e03", "85018c03", "c30d0409", "c1c04c03":
            secret.write_bytes(bytes.fromhex(header) + b"ciphertext")
            code, text = run(RAFTD, *server.words("--init")[1:])
            self.assertEqual((code, "is encrypted" in text), (78, True), text)
        secret.write_text("\u00e9t\u00e9\n", encoding="utf-8")
        code, text = run(RAFTD, *server.words("--init")[1:])
        self.assertEqual(code, 0, text)

    def test_a_quote_inside_a_user_rule_is_refused(self):
        for number, rules in enumerate((">'s3cret' ~*", '>"s3cret two" ~*', '>s3cret %R~"app:*"', '>s3"cret" ~*')):
            server = self.cluster(1, f"user app on {rules} +@all\n", name=f"case-{number}")[1]
            code, text = run(RAFTD, *server.words("--init")[1:])
            self.assertEqual(code, 78, text)
            self.assertIn('quotes around the whole rule, as in ">PASSWORD"', text)
            self.assertNotIn("s3", text)
        server = self.cluster(1, "user app on \">it's a secret\" ~* +@all\n").start()[1]
        self.assertTrue(server.client(username="app", password="it's a secret").set("key", 1))

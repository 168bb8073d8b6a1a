"""The files that raftctl deploy writes. test_guide and test_host_install install them."""
import shutil
import socketserver
import threading
import time
from pathlib import Path

import pytest
from balancer import PAGE
from cluster import RAFTCTL, Case, free_ports, run, wait_until
from doc_shell import blocks
from mailraft.harness import launcher

PEM = "server-%d/etc/mailraft/tls/server.pem"


class DistantServer(socketserver.StreamRequestHandler):
    def handle(self):
        self.rfile.readline()
        time.sleep(0.6)
        self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n")


class Deploy(Case):
    def setUp(self):
        super().setUp()
        self.top = Path(self.directory, "prod")
        self.output = self.deploy("create prod 10.0.0.1 DB2.test [fd00:0::3] --balancer 10.0.0.10")

    def deploy(self, arguments, status=0):
        actual, output = run(RAFTCTL, "deploy", *arguments.split(), cwd=self.directory)
        self.assertEqual(actual, status, output)
        return output

    def files(self):
        return {str(path.relative_to(self.top)): path.read_text() for path in self.top.rglob("*") if path.is_file()}

    def changes(self, arguments, status=0):
        before = self.files()
        self.deploy(arguments, status)
        return {name for name, _ in before.items() ^ self.files().items()}

    def verifies(self, number, check):
        return run("openssl", "verify", "-x509_strict", "-CAfile", "ca.crt", *check.split(), PEM % number,
                   cwd=self.top)[0] == 0

    def test_secrets_reach_only_those_who_need_them(self):
        files, servers = self.files(), {"server-1", "server-2", "server-3"}
        for name, holders in (("ca.key", {"ca.key"}), (PEM % 2, {"server-2"}),
                              ("password", {"password", "archiver", *servers}),
                              ("token", {"token", "prometheus", *servers})):
            secret = files[name].rpartition("BEGIN PRIVATE KEY-----")[2].split()[0]
            self.assertEqual({path.split("/")[0] for path, text in files.items() if secret in text}, holders)
            self.assertNotIn(secret, self.output)
        self.assertEqual([path for path in self.top.rglob("*") if path.stat().st_mode & 0o077], [])

    def test_certificates_follow_the_names(self):
        for number, check in ((1, "-verify_ip 10.0.0.1"), (2, "-verify_hostname db2.test"), (3, "-verify_ip fd00::3"),
                              (2, "-verify_hostname server-2.prod")):
            self.assertEqual([other for other in (1, 2, 3) if self.verifies(other, check)], [number])
        self.deploy("update prod --balancer lb.test")
        self.deploy("add prod 10.0.0.4")
        for number in (1, 4):
            self.assertTrue(self.verifies(number, "-verify_hostname lb.test"))
            self.assertFalse(self.verifies(number, "-verify_ip 10.0.0.10"))

    def test_the_advice_has_the_gateway_command(self):
        command = "  raftgate --cacert ca.crt 10.0.0.1:6001 "
        self.assertIn(command + "db2.test:6001 [fd00::3]:6001\n", self.output)
        self.assertIn(command + "db2.test:6001 10.0.0.4:6001\n", self.deploy("add prod 10.0.0.4 --replace 3"))
        self.assertIn(command + "10.0.0.4:6001\n", self.deploy("remove prod 2"))

    def test_a_renewal_changes_only_certificates_and_ends_the_first_start(self):
        self.assertEqual(self.changes("update prod"), set())
        self.assertEqual({name for name in self.changes("renew prod") if not name.endswith("/revisions")
                          and not name.startswith("state/secret-digest")},
                         {name % number for name in (PEM, "server-%d/first-start") for number in (1, 2, 3)})
        self.assertEqual(list(self.top.glob("*/first-start")), [])
        self.assertTrue(self.verifies(3, "-verify_ip 10.0.0.10"))

    def test_a_renewal_lets_an_added_server_join(self):
        self.deploy("add prod 10.0.0.4")
        self.deploy("renew prod")
        self.assertEqual([path.parent.name for path in self.top.glob("*/first-start")], ["server-4"])

    def test_bad_input_changes_nothing(self):
        for arguments, status in (("create prod a b c", 73), ("add prod fd00::0:3", 73), ("add prod a --replace 9", 64),
                                  ("add prod a:6001", 64), ("add prod root@a", 64), ("add prod 10.0.0.256", 64),
                                  ("add prod ::", 64), ("add prod a b", 64), ("remove prod", 64), ("renew .", 66),
                                  ("create prod/new a A", 64), ("create prod/new a --name a,b", 64),
                                  ("create 10.0.0.1 10.0.0.2", 64), ("renew prod --name other", 64),
                                  ("update prod --dry-run", 64), ("update prod --ssh root", 64),
                                  ("apply prod missing.deb", 66), ("apply prod prod/ca.crt", 64),
                                  ("apply prod --dry-run --skip server-4", 64),
                                  ("apply prod --skip server-1 --retire-password", 64)):
            self.assertEqual(self.changes(arguments, status), set(), arguments)

    def test_copies_share_a_revision_only_after_the_same_changes(self):
        def revisions(copy, setting):
            shutil.copytree(self.top, self.top.with_name(copy))
            with (self.top.with_name(copy) / "cluster.conf").open("a") as config:
                config.write(setting)
            self.deploy(f"update {copy}")
            return (self.top.with_name(copy) / "server-1/revisions").read_text().splitlines()

        [first] = revisions("unchanged", "")
        one, same, other = (revisions(copy, f"timeout {value}\n") for copy, value in (("a", 5), ("b", 5), ("c", 6)))
        self.assertEqual((one, one[0], other[0]), (same, first, first))
        self.assertEqual(len({first, one[1], other[1]}), 3)

    def test_the_ca_can_be_kept_elsewhere_and_rotated(self):
        (self.top / "ca.key").unlink()
        self.assertEqual(self.changes("update prod") | self.changes("add prod a --replace 1", 66), set())
        self.deploy("create next a")
        shutil.copy(self.top / "../next/ca.key", self.top)
        self.assertEqual(self.changes("renew prod", 78), set())
        new = (self.top / "../next/ca.crt").read_text()
        (self.top / "ca.crt").write_text(self.files()["ca.crt"] + new)
        self.deploy("renew prod")
        (self.top / "ca.crt").write_text(new)
        self.assertTrue(self.verifies(1, "-purpose sslclient"))

    def test_an_interrupted_addition_can_be_repeated_and_ids_are_not_reused(self):
        obstacle = self.top / "archiver/parameters"
        obstacle.unlink()
        obstacle.mkdir()
        self.deploy("add prod 10.0.0.4 --replace 3", 74)
        obstacle.rmdir()
        for arguments in ("add prod 10.0.0.4 --replace 3", "remove prod 4", "add prod 10.0.0.4"):
            self.deploy(arguments)
        self.assertEqual(sorted(path.name for path in self.top.glob("server-*")), ["server-1", "server-2", "server-5"])

    def test_restore_and_adopt_check_their_arguments_first(self):
        for arguments, status, reason in (
                ("restore prod missing.snap", 66, "missing.snap"), ("restore prod prod", 64, "backup --from"),
                ("restore prod --before 14:30", 64, "with a zone"), ("restore prod --subtract-age 5", 64, "duration"),
                ("restore prod prod/token --through 7", 64, "not to a file"), ("restore prod --dry-run", 64, "apply"),
                ("restore prod --keep-users config", 64, "newest or backup"), ("apply prod --abandon", 64, "restore"),
                ("apply prod --fenced 10.0.0.1", 64, "only for restore"), ("adopt new", 64, "host of a server"),
                ("adopt 10.0.0.1 10.0.0.2", 64, "a directory"), ("adopt prod 10.0.0.1", 73, "not empty")):
            before = self.files()
            self.assertIn(reason, self.deploy(arguments, status))
            self.assertEqual(self.files(), before)

    def test_haproxy_has_the_tested_settings_and_follows_the_timers(self):
        name = "balancer/etc/haproxy/mailraft.cfg"
        self.assertLessEqual(set(blocks(PAGE, "haproxy").splitlines()[:-2]), set(self.files()[name].splitlines()))
        with (self.top / "cluster.conf").open("a") as config:
            config.write("stop-grace 2s")
        self.deploy("update prod")
        self.assertIn("inter 500ms fall 8 ", self.files()[name])

    @pytest.mark.extended
    def test_haproxy_waits_for_a_distant_server(self):
        server = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), DistantServer))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        port, = free_ports(1)
        text = self.files()["balancer/etc/haproxy/mailraft.cfg"].partition("    server s1")[0]
        path, log = self.top / "haproxy.cfg", self.top / "haproxy.log"
        path.write_text(text.replace("10.0.0.10:6379", f"127.0.0.1:{port}") +
                        f"    option log-health-checks\n    server s1 127.0.0.1:{server.server_address[1]}\n")
        haproxy = launcher.Process(["/usr/sbin/haproxy", "-db", "-n", "200", "-f", str(path)], str(log), port)
        self.addCleanup(haproxy.kill)
        haproxy.start()
        wait_until("a check succeeds", lambda: "mailraft/s1 succeeded" in log.read_text())

    def test_a_password_or_token_is_one_line_and_no_header(self):
        for name in "password", "token":
            for text, reason in (("# production\nhush\n", "the comment would"), ("\nhush", "more than one line"),
                                 ("hush\r# production\r", "more than one line"), (" \n", "is empty"),
                                 ("<<<<<<< HEAD\nhush\n=======\n>>>>>>> main\n", "merge conflict"),
                                 ("$ANSIBLE_VAULT;1.2;AES256;prod\n", "encrypted"), ("\0GITCRYPT\0hush", "encrypted"),
                                 ("-----BEGIN PGP MESSAGE-----\n\nhush\n", "Decrypt"),
                                 ("U2FsdGVkX1+hush\n", "encrypted"),
                                 ("age-encryption.org/v1\n", "encrypted"), ('{\n"data": "hush"\n}\n', "encrypted")):
                (self.top / name).write_text(text)
                before = self.files()
                output = self.deploy("update prod", 78)
                self.assertRegex(output, f"{name}.*{reason}")
                self.assertEqual((self.files(), "hush" in output), (before, False))
            for text in "#{hush", "\ufeff#{hush\r\n \r\n\n":
                (self.top / name).write_text(text)
                self.deploy("update prod")
                self.assertEqual(self.files()[f"server-1/etc/mailraft/{name}"], "#{hush\n")

    def test_line_endings_and_a_byte_order_mark_make_no_revision(self):
        (self.top / "secrets.conf").write_text("user app on >hush\n")
        self.deploy("add prod 10.0.0.4 --replace 3")
        paths = [self.top / name for name in ("state/revisions", "server-4/revisions", "server-4/parameters",
                                              "server-4/etc/mailraft/cluster.conf", "server-4/etc/mailraft/tls/ca.crt")]
        before = [path.read_bytes() for path in paths]
        for name, text in self.files().items():
            is_edited = name in ("cluster.conf", "secrets.conf", "ca.crt")
            (self.top / name).write_text(text, encoding="utf-8-sig" if is_edited else "utf-8", newline="\r\n")
        self.deploy("update prod")
        self.assertEqual([path.read_bytes() for path in paths], before)

    def test_a_corrupt_id_reaches_no_script(self):
        (self.top / "state/id").write_text("12; reboot\n")
        self.assertEqual(self.changes("update prod", status=78), set())

    def test_every_edit_prints_the_roles(self):
        self.assertIn("  server-2    db2.test\n  server-3    fd00::3\n  balancer    10.0.0.10\n", self.output)
        self.deploy("update prod --balancer a.test --extra-balancer b.test,lb.test --prometheus m.test")
        for arguments in "add prod c.test", "remove prod 4", "renew prod", "update prod":
            self.assertIn("  balancer    a.test\n  balancer-2  b.test, also named lb.test\n  archiver    m.test\n"
                          "  prometheus  m.test\n", self.deploy(arguments))

    def test_a_replacement_inherits_the_priority(self):
        with (self.top / "cluster.conf").open("a") as config:
            config.write("Leader-Priority = 5 1=10 3=0 7=2  # sites\n")
        for host, old, expected in (("a", 1, "5 4=10 3=0 7=2"), ("b", 2, "5 4=10 3=0 7=2"), ("c", 3, "5 4=10 6=0 7=2"),
                                    ("d", 4, "5 4=10 6=0 7=2")):
            self.deploy(f"add prod {host} --replace {old}")
            self.assertIn(f"= {expected}  # sites\n", self.files()["cluster.conf"])

    def test_ssh_finds_a_relative_path_from_the_directory(self):
        here = self.top.parent.resolve()
        for path in here / "key", self.top / "inner", here / "a b/key":
            path.parent.mkdir(exist_ok=True)
            path.touch()
        for given, stored in (("-l key -i key -p 22", f"-l key -i {here}/key -p 22"), ("-4Fkey", f"-4F{here}/key"),
                              ("-o userknownhostsfile=new", f"-o userknownhostsfile={here}/new"),
                              ("-i prod/inner", "-i inner"), ("-i inner", "-i inner"),
                              ("-i ~/key -F none -oUser=key -i /key", "-i ~/key -F none -oUser=key -i /key")):
            self.assertEqual(run(RAFTCTL, "deploy", "update", "prod", "--ssh", given, cwd=here)[0], 0)
            self.assertEqual(self.files()["state/ssh"], stored + "\n")
        self.assertEqual(run(RAFTCTL, "deploy", "update", "../prod", "--ssh", "-i key", cwd=here / "a b")[0], 64)
        self.assertEqual(run(RAFTCTL, "deploy", "create", "new", "a", "--ssh", "-i key", cwd=here / "a b")[0], 0)
        self.assertEqual((here / "a b/new/state/ssh").read_text(), "-i ../key\n")

    def test_a_repeated_balancer_option_is_refused(self):
        self.deploy("update prod --balancer 10.0.0.10,192.0.2.1")
        self.assertIn("--extra-balancer", self.deploy("update prod --balancer 10.0.0.10 --balancer 192.0.2.1", 64))
        self.assertIn("bind [::]:6379", self.files()["balancer/etc/haproxy/mailraft.cfg"])
        self.assertEqual(self.changes("update prod --extra-balancer 10.0.0.12", status=64), set())

    @pytest.mark.extended
    def test_each_balancer_listens_on_its_own_address_and_is_scraped(self):
        self.deploy("update prod --balancer 10.0.0.10 --extra-balancer fd00::11 --extra-balancer a.test,lb.test "
                    "--extra-balancer b.test,lb.test")
        files = self.files()
        for bundle, address in ("balancer", "10.0.0.10"), ("balancer-2", "[fd00::11]"), ("balancer-3", "[::]"):
            binds = [line.split()[1] for line in files[f"{bundle}/etc/haproxy/mailraft.cfg"].splitlines()
                     if line.startswith("    bind")]
            self.assertEqual(binds, [f"{address}:6379", f"{address}:8379"])
            self.assertEqual(run("/usr/sbin/haproxy", "-c", "-f", f"{bundle}/etc/haproxy/mailraft.cfg",
                                 cwd=self.top)[0], 0)
        self.assertEqual(files["prometheus/etc/prometheus/mailraft/balancers.yml"].split('"')[1::2],
                         ["10.0.0.10:8379", "[fd00::11]:8379", "a.test:8379", "b.test:8379"])
        self.assertEqual(run("openssl", "x509", "-text", "-in", PEM % 1, cwd=self.top)[1].count("DNS:lb.test"), 1)

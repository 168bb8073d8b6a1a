"""A cluster that somebody else has started, and needs afterwards: clients work on keys of their own, and
nothing happens to it but what can be undone from outside. What must be undone stands in a file, for the guard
(guard.py), which does it when the run cannot any more.

Thread: the one of the run."""
import concurrent.futures
import contextlib
import json
import os
import re
import select
import shlex
import signal
import subprocess

from mailraft.harness import resp
from mailraft.harness.patience import ANSWER_SECONDS, Patience, Stuck
from mailraft.stress import checks, nemeses, network
from mailraft.stress.checks import Verdict
from mailraft.stress.guard import ATTACHED
from mailraft.stress.nemesis import OnNetwork
from mailraft.stress.run import Run
from mailraft.stress.servers import Cluster, Server, as_logfmt

NEED_PROCESSES = ("kill", "pause", "stutter")
UNAVAILABLE, USAGE = 69, 64
KEYS_A_TIME = 500


class Refused(Exception):
    """(exit status, sentence)"""


# ---- processes that others have started ----

class Process:
    """As much of a Popen as can be had of it. `pid` 0: it cannot be seen from here."""

    def __init__(self, pid):
        self.pid, self.file = pid, os.pidfd_open(pid) if pid else None
        self.returncode = None  # its parent alone is told; here it is what should have ended it

    def poll(self):
        """What ended it, or None: it runs, as far as can be seen."""
        if self.file is not None and select.select([self.file], [], [], 0)[0]:
            return self.returncode or 0
        return None


def recipe(pid):
    """How to start this process once more, as it was."""
    place = "/proc/%d/" % pid
    words, environment = (
        [os.fsdecode(word) for word in open(place + name, "rb").read().split(b"\0")[:-1]]
        for name in ("cmdline", "environ"))
    with open(place + "status", encoding="ascii", errors="replace") as status:
        umask = int(re.search(r"^Umask:\s*(\d+)", status.read(), re.M).group(1), 8)
    return {"words": words, "environment": dict(entry.split("=", 1) for entry in environment if "=" in entry),
            "umask": umask, "program": os.readlink(place + "exe"), "directory": os.readlink(place + "cwd"),
            "output": [os.readlink(place + "fd/%d" % number) for number in (1, 2)]}


def why_not_again(made):
    """Why a process cannot be started once more, or None."""
    if made["program"].endswith(" (deleted)"):
        return "its program has been replaced since it was started"
    for path in made["output"]:
        if not path.startswith("/"):
            return "its output goes to %s, which only its parent can open" % path.partition(":")[0]
    return None


def start_again(made, old_pid):
    outputs = [open(path, "ab") for path in made["output"]]
    process = subprocess.Popen(
        made["words"], executable=made["program"], cwd=made["directory"], env=made["environment"],
        umask=made["umask"], stdin=subprocess.DEVNULL, stdout=outputs[0], stderr=outputs[1],
        start_new_session=True)
    for file in outputs:
        file.close()
    # Where raftcluster has noted which process it is.
    note = os.path.join(made["directory"], made["words"][made["words"].index("--data") + 1]) + ".pid"
    with contextlib.suppress(OSError):
        with open(note, "r+", encoding="ascii") as file:
            if file.read().strip() == str(old_pid):
                file.seek(0)
                file.truncate()
                file.write("%d\n" % process.pid)
    return process


# ---- the cluster ----

class AttachedServer(Server):
    def __init__(self, cluster, number, address, pid, made):
        """`made`: how to start it again; None: it is not to be touched."""
        super().__init__(cluster, number, None, address)
        self.made, self.pid = made, pid
        self.faults = {"clocks": "", "messages": ""}
        self.agreed = 0  # orders that it took, and nobody can see here what it did
        with contextlib.suppress(ProcessLookupError):
            self.process = Process(pid)
        self.log_path, self.log_begin = None, 0
        with contextlib.suppress(OSError):
            path = os.readlink("/proc/%d/fd/2" % pid)
            if pid and os.path.isfile(path) and os.access(path, os.R_OK):
                self.log_path, self.log_begin = path, os.path.getsize(path)

    def spoil(self, what, words):
        super().spoil(what, words)
        self.agreed += self.log_path is None and words != ""

    def start(self):
        if self.made is None:
            raise Stuck("server %d exited and must be restarted externally" % self.number)
        self.faults, self.wanted = {"clocks": "", "messages": ""}, {}
        self.process = start_again(self.made, self.pid)
        self.pid = self.process.pid
        self.cluster.save()

    def signal(self, number):
        if self.made is None:
            return
        if isinstance(self.process, Process) and number != signal.SIGCONT:
            self.process.returncode = -number
        super().signal(number)

    def log_text(self):
        if self.log_path is None:
            return ""
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            log.seek(self.log_begin)
            return as_logfmt(log.read())


class Spoilers(network.Inside):
    """Where a log cannot be read, it counts what the server has agreed to do."""

    def effects(self):
        return {**super().effects(), "faults accepted by servers whose logs are unavailable": sum(
            server.agreed for server in self.servers)}


class AttachedCluster(Cluster):
    def __init__(self, directory, build, prefix, servers):
        """`servers`: (number, address, process or 0, how to start it again or None) of each."""
        super().__init__(os.path.join(directory, "cluster"), build, 0, None, [], "inside")
        self.state, self.prefix = os.path.join(directory, ATTACHED), prefix
        self.disk_library = None
        self.servers = self.everybody = [AttachedServer(self, *server) for server in servers]
        self.asking = concurrent.futures.ThreadPoolExecutor(len(servers))
        self.network = Spoilers(self.servers, build)
        self.save()

    def __getitem__(self, number):
        return next(server for server in self.servers if server.number == number)

    def save(self):
        """For the guard."""
        with open(self.state + ".new", "w", encoding="utf-8") as file:
            json.dump([self.build, self.prefix, [(s.number, s.address, s.pid, s.made)
                                                 for s in self.servers]], file)
        os.rename(self.state + ".new", self.state)

    def found(self):
        """Others have done that. An earlier run of this seed may have been cut off."""
        self.clear()

    def note_end(self, server):
        self.ended.append("server %d exited unexpectedly: %s" % (server.number, server.last_words()))

    def heal(self):
        for server in self.servers:
            server.spoilt_by_others()
        super().heal()

    def clear(self):
        """Removes the keys of this run."""
        patience = Patience(60 * self.slow)
        while True:
            try:
                with resp.Connection(self.servers[0].address, ANSWER_SECONDS) as connection:
                    at, found = None, 0
                    while at != b"0":
                        at, keys = connection.ask("scan", at or 0, "match", self.prefix + "*",
                                                  "count", KEYS_A_TIME)
                        found += len(keys)
                        if keys:
                            connection.ask("del", *keys)
                    if found == 0:
                        return
            except (OSError, resp.Refusal) as error:
                if not patience.is_left():
                    raise Stuck("keys that begin with %s are left: %s" % (self.prefix, error)) from None

    def leave(self):
        """As it was before."""
        self.heal()
        self.wait_for_leader(60)
        self.clear()
        os.unlink(self.state)


def clean_up(directory):
    """Does what a run that worked there has left undone."""
    with open(os.path.join(directory, ATTACHED), encoding="utf-8") as file:
        AttachedCluster(directory, *json.load(file)).leave()


# ---- what there is, and what may be done to it ----

def ask(address, *words):
    """(answer, whether it comes from this machine), or None: no server answers there."""
    try:
        with resp.Connection(address, ANSWER_SECONDS) as connection:
            return connection.ask(*words), connection.is_local()
    except OSError:
        return None


def info(address):
    """INFO, as {name: text}, and the process's number, or 0 if it cannot be seen from here; or None."""
    found = ask(address, "info", "all")
    if found is None:
        return None
    names = dict(line.split(":", 1) for line in found[0].decode().splitlines() if ":" in line)
    pid, number = names.get("process_id", "0"), names.get("raft_id", "")
    with contextlib.suppress(OSError):
        with open("/proc/%s/cmdline" % pid, "rb") as file:
            if found[1] and b"\0--id\0%s\0" % number.encode() in file.read() and os.access(
                    "/proc/%s/fd" % pid, os.R_OK | os.X_OK):
                return names, int(pid)
    return names, 0


def take_secrets(build, path):
    """Puts the password and the CA that raftctl would use into the environment, unless it names them already."""
    def setting(key):
        return subprocess.check_output([os.path.join(build, "raftctl"), "conf", "get", key, "-c", path], text=True)[:-1]

    with open(path, encoding="utf-8-sig") as file:  # raftctl never prints a password
        line = re.search(r"(?im)^[ \t]*requirepass(?:=|[ \t]+=[ \t]|[ \t])(.*)", file.read())
    password = os.environ.get("MAILRAFT_REQUIREPASS") or (line and next(iter(shlex.split(line[1], comments=True)), ""))
    password_file = setting("requirepass-file")
    if os.access(password_file, os.R_OK):
        os.environ.setdefault("MAILRAFT_PASSWORD_FILE", password_file)
    if password and "MAILRAFT_PASSWORD_FILE" not in os.environ:
        os.environ.setdefault("REDISCLI_AUTH", password)
    mode, ca = setting("client-tls"), setting("tls-ca-cert-file")
    has_password = "REDISCLI_AUTH" in os.environ or "MAILRAFT_PASSWORD_FILE" in os.environ
    possible = os.access(ca, os.R_OK) and ("MAILRAFT_CERT" in os.environ or setting("tls-auth-clients") == "no")
    if mode == "require" or (mode == "offer" and (has_password or possible)):
        os.environ.setdefault("MAILRAFT_CACERT", ca)  # "": the system's CAs


def members(options):
    """{number: address} of all members, as the leader knows them."""
    listed = subprocess.run([os.path.join(options.build, "raftctl"), "servers", "-c", options.cluster],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    if listed.returncode != 0:
        raise Refused(listed.returncode, listed.stderr.strip().partition(": ")[2])
    take_secrets(options.build, options.cluster)
    addresses = [line.split()[2] for line in listed.stdout.splitlines()]
    found = [names for names, _ in filter(None, map(info, addresses))]
    if not found:
        raise Refused(UNAVAILABLE, "no server of %s is reachable (%s): start the cluster first" % (
            options.cluster, ", ".join(addresses)))
    leading = [names for names in found if names.get("raft_state") == "leader"]
    if not leading:
        raise Refused(UNAVAILABLE, "the servers of %s have no leader: see raftctl status" %
                      options.cluster)
    names = max(leading, key=lambda names: int(names["raft_current_term"]))
    return {int(name[len("raft_member_"):]): re.search(r"client=([^,]*)", text).group(1)
            for name, text in names.items() if name.startswith("raft_member_")}


def takes_faults(number, address, others):
    """Whether this server spoils messages when it is told to."""
    if ask(address, "config", "get", "fault")[0][1] != b"":
        raise Refused(UNAVAILABLE, "server %d already has injected faults: clear them with raftctl fault heal" % number)
    try:
        ask(address, "config", "set", "fault", "%d loss=0%%" % others[0])
        ask(address, "config", "set", "fault", "")
        return True
    except resp.Refusal:
        return False


def attach(options, directory):
    """The cluster, and what can be done to it: the names of nemeses. Raises Refused."""
    found, servers = members(options), []
    for number, address in found.items():
        answer = info(address)
        if answer is None:
            raise Refused(UNAVAILABLE, "server %d is unreachable at %s: a run needs a healthy "
                                       "cluster" % (number, address))
        made = None
        if options.allow_kill:
            if answer[1] == 0:
                raise Refused(USAGE, "--allow-kill: server %d runs on another machine, or for another user" %
                              number)
            made = recipe(answer[1])
            if why_not_again(made):
                raise Refused(USAGE, "--allow-kill: server %d could not be started again as it was: %s" % (
                    number, why_not_again(made)))
        servers.append((number, address, answer[1], made))
    spoil = len(found) > 1 and all([takes_faults(number, address, [other for other in found if other != number])
                                    for number, address in found.items()])
    able = [name for name, nemesis in nemeses.ALL.items() if (
        "inside" in nemesis.networks and issubclass(nemesis, OnNetwork) and spoil or
        name in NEED_PROCESSES and options.allow_kill)]
    for name in options.nemesis or []:
        if name.partition(":")[0] not in able:
            raise Refused(USAGE, "%s cannot be injected into this cluster; %s" % (name, missing(options, spoil)))
    return AttachedCluster(directory, options.build, "raftstress-%d:" % options.seed, servers), able


def missing(options, spoil):
    return "; ".join(filter(None, (
        "" if spoil else "its servers were started without --allow-faults, so network faults are unavailable",
        "" if options.allow_kill else "without --allow-kill no process is touched"))) or "other faults can"


class AttachedRun(Run):
    """Ends with a cluster that is as it was."""

    def make_cluster(self):
        cluster, able = attach(self.options, self.directory)
        self.options.nemesis = self.options.nemesis or able
        designs = {names["raft_design"] for names in cluster.ask(ANSWER_SECONDS).values()}
        self.options.design = "mixed" if len(designs) > 1 else "".join(designs)
        return cluster

    def disturb(self):
        if self.options.nemesis:
            super().disturb()
        else:
            self.say("no faults: " + missing(self.options, False))
            self.pass_time(self.options.seconds)

    def check_servers(self):
        """What can be seen while it runs."""
        self.check([self.digests, self.progress, self.terms])

    def digests(self):
        """Others may go on writing, so each server is compared where it was at the same entry as another
        one."""
        promise = "all replicas are identical"
        seen, met, wrong = {}, set(), []
        patience = Patience(30 * self.cluster.slow)
        while len(met) < len(self.cluster.servers) and patience.is_left():
            for number, names in self.cluster.ask(ANSWER_SECONDS).items():
                applied, digest = names["raft_last_applied"], names["raft_machine_digest"]
                other, expected = seen.setdefault(applied, (number, digest))
                if other != number:
                    met |= {number, other}
                    wrong += ["at entry %s the digests of servers %d and %d differ" % (
                        applied, other, number)] if digest != expected else []
        if len(met) == len(self.cluster.servers) or wrong:
            return checks.verdict(promise, wrong, "compared while they run")
        return Verdict(promise, checks.UNCLEAR, "not all servers were seen at the same applied index")

    def effects(self):
        if self.options.nemesis:
            return super().effects()
        return Verdict("every fault had an effect", checks.SKIPPED, "none could be injected: " +
                       missing(self.options, False))

    def go(self):
        try:
            super().go()
        finally:
            self.say("leaving the cluster as it was")
            self.cluster.leave()

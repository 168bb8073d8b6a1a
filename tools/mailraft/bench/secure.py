"""What TLS, users and metrics cost: a cluster with each, by turns beside a plain one, and beside Redis."""
import contextlib
import glob
import http.client
import os
import secrets
import statistics
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from mailraft.bench import clusters, turns
from mailraft.harness.authority import Authority
from mailraft.harness.patience import claim_free, free_ports

LOADS = [turns.Load("SET, 1 client", 1), turns.Load("SET, 64", 64), turns.Load("GET, 64", 64, gets=100)]
SCRAPE_PAUSE = 0.1  # seconds: 150 times as often as a Prometheus that asks every 15 s
SCRAPES = 300  # of an idle leader, for the cost of one
PATTERNS = ["~session:*", "~cache:*", "~key:*"]  # the load's keys match the last


class WithUser(clusters.Mailraft):
    speech = ("--user", "load")

    def start(self):
        super().start()
        os.environ["LOAD_PASSWORD"] = password = secrets.token_hex(16)
        said = self.ask(self.leader(), "acl", "setuser", "load", "on", ">" + password, *PATTERNS, "+@read", "+@write")
        if said.strip() != "OK":
            raise clusters.Failed("cannot create the user: " + said)
        return self


class Scraped(clusters.Mailraft):
    def __init__(self, directory, build, raftd):
        self.base, = free_ports(1)
        while not all(claim_free(self.base + number) for number in (1, 2, 3)):
            self.base, = free_ports(1)
        super().__init__(directory, build, "scraped 10 times a second", raftd=raftd,
                         settings=["http-base 127.0.0.1:%d" % self.base])

    def scrape(self, number):
        try:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.base + number, timeout=10)) as link:
                link.request("GET", "/metrics")
                answer = link.getresponse()
                if answer.status != 200:
                    raise OSError("status %d" % answer.status)
                return answer.read().decode()
        except (OSError, http.client.HTTPException) as error:
            raise clusters.Failed("server %d cannot be scraped: %s" % (number, error))

    def scrape_until(self, done):
        while not done.wait(SCRAPE_PAUSE):
            for number in self.servers:
                self.scrape(number)


class Turns(turns.Turns):
    def load(self, contender, *words, **options):
        """Scrapes only while it is that cluster's turn, so that the others do not pay for it."""
        if not isinstance(contender, Scraped):
            return super().load(contender, *words, **options)
        done = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            scraper = pool.submit(contender.scrape_until, done)
            try:
                return super().load(contender, *words, **options)
            finally:
                done.set()
                scraper.result()


def contenders(bench):
    directory, build, raftd = bench.new_directory(), bench.options.build, bench.options.raftd
    authority = Authority(os.path.abspath(os.path.join(directory, "tls")))
    authority.sign("server", "IP:127.0.0.1")
    files = {"tls-cert-file": authority.path("server.crt"), "tls-key-file": authority.path("server.key"),
             "tls-ca-cert-file": authority.certificate}
    speech = ("--tls", authority.certificate)

    def with_tls(name, *ports):
        made = clusters.Mailraft(directory, build, name, raftd=raftd, settings=[
            *('%s "%s"' % item for item in files.items()), *(port + "-tls require" for port in ports)])
        made.speech = speech if "client" in ports else ()
        return made
    redis = clusters.Redis(bench.new_directory(), build)
    redis.name, redis.speech = "Redis, TLS", speech
    for key, value in {**files, "port": 0, "tls-port": redis.process.port, "tls-auth-clients": "no"}.items():
        redis.process.command += ["--" + key, str(value)]
    return [clusters.Redis(directory, build), redis, clusters.Mailraft(directory, build, "plain", raftd=raftd),
            with_tls("TLS on clients", "client"), with_tls("TLS on peers", "peer"),
            with_tls("TLS on both", "client", "peer"),
            WithUser(directory, build, "a user with patterns", raftd=raftd), Scraped(directory, build, raftd)]


def server_thread_seconds(pid):
    for task in glob.glob("/proc/%d/task/*" % pid):
        with contextlib.suppress(FileNotFoundError), open(task + "/comm") as name, open(task + "/schedstat") as times:
            if name.read() == "server\n":
                return int(times.read().split()[0]) / 1e9
    raise clusters.Failed("/proc/%d/task does not report the server thread's CPU time" % pid)


def one_scrape(cluster):
    """Times are in microseconds, and include the heartbeats that were due meanwhile."""
    number = cluster.leader()
    leader = cluster.servers[number]

    def clocks():
        return {"wait": time.monotonic(), "process": leader.cpu_seconds(),
                "server_thread": server_thread_seconds(leader.popen.pid)}
    before = clocks()
    for _ in range(SCRAPES):
        text = cluster.scrape(number)
    return {**{key: (now - before[key]) / SCRAPES * 1e6 for key, now in clocks().items()}, "bytes": len(text),
            "metrics": text.count("# TYPE "), "series": sum(not line.startswith("#") for line in text.splitlines())}


def measure(bench):
    run = Turns(bench.options.build, bench.directory, bench.options.seconds)
    with bench.started(*contenders(bench)) as servers:
        run.fill(servers)
        rows = turns.summary(run.time_all(servers, LOADS, bench.options.rounds, bench.note), {})
        return {"rows": rows, "scrape": one_scrape(servers[-1])}


def show(found):
    runs = {(row["load"], row["server"]): row["runs"] for row in found["rows"]}

    def ratio(row, other):
        return turns.number(statistics.median(
            own["rate"] / max(base["rate"], 1) for own, base in zip(row["runs"], runs[row["load"], other])))
    turns.table(["", "server", "ops/s", "of the same server, plain", "of Redis with TLS"],
                [[row["load"], row["server"], turns.number(row["rate"]),
                  ratio(row, "Redis" if row["server"].startswith("Redis") else "plain"), ratio(row, "Redis, TLS")]
                 for row in found["rows"]])
    print("With TLS, the CPU time of a command includes its share of the clients' handshakes.\n")
    turns.show_costs(found["rows"])
    print("A scrape of the leader has %(metrics)d metrics in %(series)d series, %(bytes)d bytes. It takes %(wait).0f "
          "µs, and %(process).0f µs of CPU, %(server_thread).0f µs of them on the server thread.\n" % found["scrape"])

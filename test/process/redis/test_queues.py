"""Unmodified Celery, RQ, BullMQ and Symfony Messenger lose no acknowledged job while leaders are killed."""
import contextlib
import itertools
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import PATIENCE, RAFTCTL, TOP, Case, die_with_parent, run, wait_until

HERE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
SUPPORT = os.path.join(HERE, "support")
NODE_PATH = os.path.join(TOP, "build", "node", "node_modules")
RECORD_SIZE = 8  # of a line in the file of finished jobs
BATCH = 10
BACKLOG = 30


class Queues:
    """A subclass starts its workers in start_workers(), and returns the command of its producer."""
    scale = 1  # of the number of workers and producers

    def spawn(self, *words, **options):
        options = {"stdin": subprocess.DEVNULL, "stdout": self.log, **options}
        process = subprocess.Popen(words, stderr=self.log, env=self.environment, text=True, start_new_session=True,
                                   preexec_fn=die_with_parent, **options)
        self.processes.append(process)
        return process

    def end_processes(self):
        for process in self.processes:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def output(self):
        with open(self.log.name) as log:
            return log.read()

    def use_learner(self, cluster):
        """Celery and RQ take a job off its list before they record it, so their own server must survive."""
        wait_until("4 is a learner", lambda: run(RAFTCTL, "-c", cluster.config, "member", "demote", "4")[0] == 0)
        wait_until("a voter leads", lambda: cluster.wait_for_leader() is not cluster[4])
        self.environment["QUEUE_URL"] = f"redis://127.0.0.1:{cluster[4].port}/0"

    def finished_count(self):
        return os.path.getsize(self.done) // RECORD_SIZE

    def finished(self):
        with open(self.done) as done:
            return [int(line) for line in done if line.endswith("\n")]

    def feed(self, producer, batches, acknowledged, stop):
        for first in batches:
            wait_until("the workers keep up", lambda: stop.is_set() or
                       len(acknowledged) < self.finished_count() + BACKLOG * self.scale, 5 * PATIENCE)
            if stop.is_set():
                return
            print(*range(first, first + BATCH), sep="\n", file=producer.stdin, flush=True)
            for number in range(first, first + BATCH):
                reply = producer.stdout.readline()
                self.assertNotEqual(reply, "", "the producer has exited")
                if reply == "ok\n":
                    acknowledged.add(number)

    def wait_for_jobs(self, count, feeders):
        """Fails if progress stops, however slow it is."""
        target = self.finished_count() + count
        while (seen := self.finished_count()) < target:
            wait_until("a job is processed", lambda: self.finished_count() > seen or any(f.done() for f in feeders),
                       2 * PATIENCE)
            for feeder in feeders:
                if feeder.done():
                    feeder.result()

    def produce_through_kills(self, cluster, command, jobs, kills):
        producers = [self.spawn(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) for _ in range(self.scale)]
        acknowledged, batches, stop = set(), itertools.count(0, BATCH), threading.Event()
        with ThreadPoolExecutor(len(producers)) as pool:
            feeders = [pool.submit(self.feed, producer, batches, acknowledged, stop) for producer in producers]
            try:
                for step in range(kills + 1):
                    self.wait_for_jobs(max((jobs - self.finished_count()) // (kills + 1 - step), BATCH), feeders)
                    if step < kills:
                        leader = cluster.wait_for_leader()
                        leader.kill()
                        cluster.wait_for_leader()
                        leader.start()
                        wait_until("it listens for clients", leader.info)
                stop.set()
                for feeder in feeders:
                    feeder.result(2 * PATIENCE)
            finally:
                stop.set()
                for producer in producers:
                    producer.kill()
        return acknowledged

    def check(self, jobs, kills):
        cluster = self.cluster(self.server_count, "leader-wait 30s\nforward-timeout 30s\n").with_sentinels().start()
        self.done, self.processes = os.path.join(self.directory, "done"), []
        open(self.done, "w").close()
        self.log = self.enterContext(open(os.path.join(self.directory, "log"), "a"))
        self.environment = {**os.environ, "QUEUE_DONE": self.done, "PYTHONPATH": SUPPORT,
                            "PYTHONDONTWRITEBYTECODE": "1", "NODE_PATH": NODE_PATH}
        self.addCleanup(lambda: print(self.output().replace("completed\n", "")[-3000:]))
        self.addCleanup(self.end_processes)
        command = self.start_workers(cluster)
        workers = list(self.processes)
        acknowledged = self.produce_through_kills(cluster, command, jobs, kills)
        with contextlib.suppress(AssertionError):
            wait_until("all jobs are processed", lambda: acknowledged <= set(self.finished()), 3 * PATIENCE)
        finished = self.finished()
        self.assertEqual(acknowledged - set(finished), set(), "lost jobs")
        self.assertGreaterEqual(len(finished), jobs)
        self.assertEqual({worker.poll() for worker in workers}, {None}, "a worker has exited")
        self.check_more(finished)
        self.end_processes()
        self.processes.clear()
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        print(f"{len(acknowledged)} acknowledged, {len(finished) - len(set(finished))} processed twice")

    def check_more(self, finished):
        self.assertEqual(len(finished), len(set(finished)), "a job ran twice")

    @pytest.mark.extended
    def test_short(self):
        self.check(20, 1)

    @pytest.mark.nightly
    def test_ten_thousand_jobs_through_ten_leader_kills(self):
        self.scale = 5
        self.check(10_000, 10)


class Celery(Queues, Case):
    server_count = 4

    def start_workers(self, cluster):
        self.use_learner(cluster)
        for number in range(self.scale):
            self.spawn(sys.executable, "-m", "celery", "-A", "queue_jobs", "worker", "--concurrency", "2",
                       "--hostname", f"worker{number}")
        return sys.executable, "-m", "queue_jobs", "celery"


class Rq(Queues, Case):
    server_count = 4

    def start_workers(self, cluster):
        self.use_learner(cluster)
        for kind in ["rq.Worker"] + ["rq.SimpleWorker"] * self.scale:
            self.spawn(sys.executable, "-c", "import queue_jobs, rq.cli; rq.cli.main()", "worker", "--quiet",
                       "--url", self.environment["QUEUE_URL"], "--worker-class", kind)
        return sys.executable, "-m", "queue_jobs", "rq"


class Messenger(Queues, Case):
    """Workers use every server, so each kill takes the server of one of them."""
    server_count = 3

    def start_workers(self, cluster):
        script = os.path.join(SUPPORT, "messenger.php")
        urls = [f"redis://127.0.0.1:{server.port}/jobs/workers/worker{server.number}" for server in cluster.servers]
        for url in urls:
            self.spawn("php", script, "work", url)
        self.client = cluster[1].client
        return "php", script, "produce", urls[0]

    def check_more(self, finished):
        """A job whose acknowledgement was lost runs again."""
        wait_until("nothing is pending", lambda: self.client().xpending("jobs", "workers")["pending"] == 0)


class BullMq(Queues, Case):
    """In Sentinel mode, so each kill also takes the server that the clients are connected to."""
    server_count = 3

    def start_workers(self, cluster):
        script = os.path.join(HERE, "node", "queue_jobs.js")
        ports = [str(server.sentinel.port) for server in cluster.servers]
        self.spawn("node", script, "work", *ports)
        return "node", script, "produce", *ports

    def check_more(self, finished):
        self.assertIn("completed\n", self.output())
        self.assertNotRegex(self.output(), "ERR ")

    @pytest.mark.nightly
    def test_its_scripts_fit_the_default_limits(self):
        server = self.cluster(1).start()[1]
        code, text = run("node", os.path.join(HERE, "node", "bullmq_features.js"), str(server.port),
                         env={**os.environ, "NODE_PATH": NODE_PATH}, timeout=3 * PATIENCE)
        self.assertEqual(code, 0, text)

"""Usage: writer.py redis-py|celery|celery-worker|rq|rq-worker single|sentinel NAME HOST:PORT...

Applications for support/applications.py, which describes their input and output. All options are the defaults."""
import os
import sys
from concurrent.futures import ThreadPoolExecutor

import redis

SCRIPT = "return redis.call('HINCRBY', KEYS[1], ARGV[1], 1)"


def record(number, suffix=""):
    with open(os.environ["JOBS_DONE"] + suffix, "a") as done:
        done.write(f"{number}\n")


def record_delivery(task, number):
    if task.request.delivery_info["redelivered"]:
        record(number, ".requeued")
    record(number)


class Application:
    def __init__(self, mode, name, *words):
        self.name, self.uses_sentinel = name, mode == "sentinel"
        self.addresses = [(host, int(port)) for host, port in (word.split(":") for word in words)]
        self.url = ";".join(f"{'sentinel' if self.uses_sentinel else 'redis'}://{word}/0" for word in words)

    def connect(self):
        if self.uses_sentinel:
            return redis.Sentinel(self.addresses).master_for("test")
        return redis.Redis(*self.addresses[0])

    def redis_py(self):
        client = self.connect()

        def write(kind, number, count):
            if kind == "command":
                client.hincrby(self.name, number)
            elif kind == "script":
                client.eval(SCRIPT, 1, self.name, number)
            else:
                batch = client.pipeline(transaction=kind == "transaction")
                for _ in range(int(count)):
                    batch.hincrby(self.name, number)
                batch.execute()
        serve(write)

    def celery_task(self):
        import celery
        app = celery.Celery(self.name, broker=self.url)
        if self.uses_sentinel:
            app.conf.broker_transport_options = {"master_name": "test"}
        return app.task(record_delivery, name="record", bind=True, lazy=False)

    def celery(self):
        task = self.celery_task()
        serve(lambda kind, number, count: task.delay(number))

    def celery_worker(self):
        self.celery_task().app.worker_main(["worker", "--concurrency", "2"])

    def rq(self):
        import rq
        queue = rq.Queue(connection=self.connect())
        serve(lambda kind, number, count: queue.enqueue("writer.record", number))

    def rq_worker(self):
        import rq.cli
        options = ["--url", self.url]
        if self.uses_sentinel:
            sys.modules["settings"] = settings = type(sys)("settings")
            settings.SENTINEL = {"INSTANCES": self.addresses, "MASTER_NAME": "test"}
            options = ["--config", "settings"]
        rq.cli.main(["worker", "--quiet", *options])


def serve(write):
    def attempt(kind, number, count):
        try:
            write(kind, number, count)
            result = "ok"
        except Exception as error:  # each library has its own classes
            result = repr(f"{type(error).__name__}: {error}")
        os.write(1, f"{number} {result}\n".encode())
    with ThreadPoolExecutor(8) as pool:
        for line in sys.stdin:
            pool.submit(attempt, *line.split())


if __name__ == "__main__":
    getattr(Application(*sys.argv[2:]), sys.argv[1].replace("-", "_"))()

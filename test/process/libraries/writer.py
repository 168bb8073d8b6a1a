"""Usage: writer.py ROLE single|sentinel NAME HOST:PORT...

Applications for support/applications.py, which describes their input and output. A ROLE is a method of Application.
Apart from the password and TLS, all options are the defaults."""
import os
import ssl
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import redis

from go_redis_imitation import GoRedis

SCRIPT = "return redis.call('HINCRBY', KEYS[1], ARGV[1], 1)"
THINKING = 0.03  # seconds between a watched read and its transaction
PASSWORD, TLS = os.environ["REDIS_PASSWORD"], bool(os.environ["REDIS_TLS"])
LOGIN = {"password": PASSWORD, "ssl": TLS}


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
        scheme = "sentinel" if self.uses_sentinel else "rediss" if TLS else "redis"
        self.url = ";".join(f"{scheme}://:{PASSWORD}@{word}/0" for word in words)

    def connect(self):
        if self.uses_sentinel:
            return redis.Sentinel(self.addresses, sentinel_kwargs=LOGIN).master_for("test", **LOGIN)
        return redis.Redis(*self.addresses[0], **LOGIN)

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

    def redis_py_watch(self):
        client = self.connect()

        def append(transaction, number):
            length = transaction.llen(self.name)
            time.sleep(THINKING)
            transaction.multi()
            transaction.rpush(self.name, f"{number} {length}")
        serve(lambda kind, number, count: client.transaction(lambda each: append(each, number), self.name))

    def redis_py_pubsub(self):
        client = self.connect()
        serve(lambda kind, number, count: client.publish(self.name, number))

    def redis_py_pubsub_worker(self):
        subscriber = self.connect().pubsub(ignore_subscribe_messages=True)
        subscriber.subscribe(self.name)
        for message in subscriber.listen():
            record(int(message["data"]))

    def go_redis(self):
        client = GoRedis(self.addresses, "test" if self.uses_sentinel else None, PASSWORD, TLS)

        def write(kind, number, count):
            commands = [["HINCRBY", self.name, number, "1"]] * int(count)
            if kind == "script":
                commands = [["EVAL", SCRIPT, "1", self.name, number]]
            client.execute(commands, kind == "transaction")
        serve(write)

    def celery_task(self):
        import celery
        app = celery.Celery(self.name, broker=self.url)
        if TLS:
            app.conf.broker_use_ssl = {"ssl_cert_reqs": ssl.CERT_REQUIRED}
        if self.uses_sentinel:
            app.conf.broker_transport_options = {"master_name": "test", "sentinel_kwargs": LOGIN}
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
            settings.SENTINEL = {"INSTANCES": self.addresses, "MASTER_NAME": "test", "PASSWORD": PASSWORD, "SSL": TLS,
                                 "SENTINEL_KWARGS": LOGIN}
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

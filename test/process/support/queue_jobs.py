"""No test: a Celery and an RQ application for test_queues.py, whose job appends its number to a file.

`queue_jobs.py celery|rq` enqueues the number on each input line, and prints "ok" once that is acknowledged.
"""
import os
import sys

import celery
import redis
import rq

URL = os.environ["QUEUE_URL"]
app = celery.Celery("queue_jobs", broker=URL, backend=URL)


def record(number):
    with open(os.environ["QUEUE_DONE"], "a") as done:
        done.write("%07d\n" % number)
    return number


task = app.task(record, name="record", acks_late=True)

if __name__ == "__main__":
    queue = rq.Queue(connection=redis.Redis.from_url(URL))
    for line in sys.stdin:
        if sys.argv[1] == "celery":
            task.delay(int(line))
        else:
            queue.enqueue("queue_jobs.record", int(line))
        print("ok", flush=True)

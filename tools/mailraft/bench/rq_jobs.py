"""Trivial RQ jobs from end to end: rq_jobs.py PORT WORKERS SECONDS

One producer keeps two jobs per worker in flight. The workers do not fork for each job, which would hide the server's
share of the time. Prints the same line of JSON as load.c."""
import json
import multiprocessing
import os
import select
import struct
import sys
import time

import redis
import rq

WARM_UP_SECONDS, TIMEOUT_SECONDS = 0.3, 30
STAMP = struct.Struct("d")


def work(port: int, name: str) -> None:
    rq.SimpleWorker([name], connection=redis.Redis("127.0.0.1", port)).work(logging_level="ERROR")


def produce(queue: rq.Queue, pipe: tuple[int, int], window: int, seconds: float) -> tuple[int, list[float]]:
    """Returns the number of jobs, and the measured ones' latencies in ms. A job writes its start time to the pipe."""
    begin = time.monotonic() + WARM_UP_SECONDS
    sent, done, waits = 0, 0, []
    while time.monotonic() < begin + seconds or done < sent:
        if sent - done < window and time.monotonic() < begin + seconds:
            queue.enqueue("os.write", pipe[1], STAMP.pack(time.monotonic()), result_ttl=0)
            sent += 1
        elif done < sent:
            if not select.select([pipe[0]], [], [], TIMEOUT_SECONDS)[0]:
                sys.exit("rq_jobs.py: a job was not run")
            due, = STAMP.unpack(os.read(pipe[0], STAMP.size))
            done += 1
            if begin <= (now := time.monotonic()) < begin + seconds:
                waits.append(1000 * (now - due))
    return sent, sorted(waits)


def main() -> None:
    port, count, seconds = int(sys.argv[1]), int(sys.argv[2]), float(sys.argv[3])
    name, pipe = f"bench-{os.getpid()}", os.pipe()
    workers = [multiprocessing.get_context("fork").Process(target=work, args=(port, name)) for _ in range(count)]
    for worker in workers:
        worker.start()
    try:
        sent, waits = produce(rq.Queue(name, connection=redis.Redis("127.0.0.1", port)), pipe, 2 * count, seconds)
        exited = sum(not worker.is_alive() for worker in workers)
    finally:
        for worker in workers:
            worker.kill()
            worker.join()
    shares = {"p50": 0.5, "p99": 0.99, "p999": 0.999, "longest": 1}
    print(json.dumps({"sent": sent, "rate": len(waits) / seconds, "errors": exited,
                      "cpu": 1e6 * sum(os.times()[:4]) / sent,
                      **{key: waits[int(share * (len(waits) - 1))] if waits else 0 for key, share in shares.items()}}))


if __name__ == "__main__":
    main()

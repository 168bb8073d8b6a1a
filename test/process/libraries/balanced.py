"""Usage: balanced.py PORT

Three instances of an application on redis-py, with its default settings. For each input line, every instance writes
and publishes. Prints "ok" if every instance has then received all messages, and otherwise what failed."""
import contextlib
import sys
import threading
import time

import redis

clients = [redis.Redis("127.0.0.1", int(sys.argv[1]), decode_responses=True) for _ in range(3)]
received = set()


def listen(number, subscription):
    while True:
        with contextlib.suppress(redis.ConnectionError):  # the next call reconnects and subscribes again
            while message := subscription.get_message(timeout=60):
                received.add((number, message["data"]))
        time.sleep(0.05)


def attempt(token):
    for sender, client in enumerate(clients):
        client.incr("counter")
        client.publish("news", f"{token} {sender}")
    expected = {(receiver, f"{token} {sender}") for receiver in range(3) for sender in range(3)}
    for _ in range(50):
        if expected <= received:
            return "ok"
        time.sleep(0.01)
    return "a message is missing"


for position, instance in enumerate(clients):
    pubsub = instance.pubsub()
    pubsub.subscribe("news")
    threading.Thread(target=listen, args=(position, pubsub), daemon=True).start()
for count, _ in enumerate(sys.stdin):
    try:
        print(attempt(count), flush=True)
    except redis.RedisError as error:
        print(repr(error), flush=True)

"""Unmodified lock, cache and rate-limit libraries, through leader kills."""
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import PATIENCE, Case, wait_until

pytestmark = pytest.mark.extended


class Applications(Case):
    def test_exact_counts_through_leader_kills(self):
        import limits
        from django.conf import settings
        settings.configure()
        from django_redis.cache import RedisCache
        cluster = self.cluster(settings="leader-wait 30s\nforward-timeout 30s\n").start()
        sections, holder = [], threading.Lock()
        rate = limits.parse("25/hour")

        def work(server, stop):
            url = "redis://127.0.0.1:%d/1" % server.port
            cache = RedisCache(url, {})
            storage = limits.storage.storage_from_string(url)
            limiter = limits.strategies.FixedWindowRateLimiter(storage)
            client = server.client(patient=False)
            cache.add("hits", 0, None)
            while not stop.is_set():
                cache.incr("hits")
                admitted = limiter.hit(rate, "user")
                with client.lock("door", timeout=PATIENCE, sleep=0.005) as lock:
                    self.assertTrue(holder.acquire(blocking=False), "two holders")
                    lock.extend(1)
                    client.set("guarded", int(client.get("guarded") or 0) + 1)
                    sections.append(admitted)
                    holder.release()
            return cache

        def progress(workers):
            target = len(sections) + 15
            wait_until("clients make progress", lambda: len(sections) > target or any(w.done() for w in workers))

        for _ in range(2):
            leader, stop = cluster.wait_for_leader(), threading.Event()
            with ThreadPoolExecutor(4) as pool:
                workers = [pool.submit(work, server, stop) for server in cluster.servers * 2 if server is not leader]
                try:
                    progress(workers)
                    leader.kill()
                    progress(workers)
                finally:
                    stop.set()
            cache, *_ = [worker.result() for worker in workers]
            leader.start()
            self.assertEqual(len(set(cluster.wait_until_equal())), 1)
        self.assertEqual((cache.get("hits"), sum(sections)), (len(sections), 25))
        cache.clear()
        self.assertIsNone(cache.get("hits"))
        self.assertEqual(int(cluster[1].client().get("guarded")), len(sections))

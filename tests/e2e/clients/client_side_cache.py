"""redis-py with its client-side cache. Use: client_side_cache.py PORT"""
import sys
import time

import redis
from redis.cache import CacheConfig

port = int(sys.argv[1])
cached = redis.Redis(port=port, protocol=3, cache_config=CacheConfig(), decode_responses=True)
other = redis.Redis(port=port, decode_responses=True)


def gets():
    return other.info("commandstats")["cmdstat_get"]["calls"]


other.set("k", "old")
assert cached.get("k") == "old"
before = gets()
assert [cached.get("k") for _ in range(20)] == ["old"] * 20
assert gets() == before, "the reads were not served from the cache"

other.set("k", "new")
deadline = time.monotonic() + 10
while cached.get("k") != "new":
    assert time.monotonic() < deadline, "the cache was not invalidated"
    time.sleep(0.01)

for i in range(100):
    cached.set("k", i)
    assert cached.get("k") == str(i), "the client read its own stale value"
print("ok")

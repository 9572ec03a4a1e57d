# Cached predictions and features with redis-py. Twenty threads request the same few predictions,
# and GETLEASE lets only one of them compute each. Start the server with
# --cache-rule 'v1:score:* evict=yes', so that it evicts predictions when it is full, and no features.
import os
import struct
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import redis

REDIS_URL = os.environ.get("EXAMPLE_REDIS_URL", "redis://127.0.0.1:6379")
VECTOR = struct.Struct("<4f")


def cached(r, key, compute):
    """Returns the key's value. One client computes it, while others wait or get the stale one."""
    _state, value, token, _ttl_ms = r.execute_command("GETLEASE", key, "WAIT", 5000, "TIED")
    if token or value is None:
        value = compute()
        lease = ["LEASE", token] if token else []
        r.execute_command("SET", key, value, "EX", 600, "SOFTEX", 480, *lease)
    return value


def features(r, keys):
    """Reads float32 vectors in one round trip, with zeros for missing ones."""
    return [VECTOR.unpack(value or bytes(VECTOR.size)) for value in r.mget(keys)]


def model(user, item):
    """Stands in for a slow recommendation model."""
    time.sleep(0.1)
    return sum(a * b for a, b in zip(user, item))


def main():
    r = redis.Redis.from_url(REDIS_URL)
    if "mayfly_version" not in r.info("server"):
        sys.exit(f"The server at {REDIS_URL} is not mayfly. Set EXAMPLE_REDIS_URL.")
    r.set("features:user:1", VECTOR.pack(0.5, 0.25, 0, 1), ex=3600)
    for item in range(5):
        r.set(f"features:item:{item}", VECTOR.pack(item, 1, 1, 0), ex=3600)
    computed = []

    def predict(item):
        def compute():
            computed.append(item)
            return model(*features(r, ["features:user:1", f"features:item:{item}"]))

        return float(cached(r, f"v1:score:1:{item}", compute))

    with ThreadPoolExecutor(20) as pool:
        scores = list(pool.map(predict, [i % 5 for i in range(100)]))
    print(f"Scores: {scores[:5]}")
    print(f"Saved {len(scores) - len(computed)} of {len(scores)} model calls.")


if __name__ == "__main__":
    try:
        main()
    except redis.ConnectionError:
        sys.exit(f"Cannot reach mayfly at {REDIS_URL}. Start it with: npx --yes deno@2.9.11 task serve")

"""Threads that share a redis-py pool use plain GET and SET. Prints the number of model calls."""
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import redis

THREADS = 20
client = redis.Redis(port=int(sys.argv[1]), socket_timeout=60)
calls = []
start = threading.Barrier(THREADS)


def answer(_):
    start.wait()
    value = client.get("llm:pooled")
    if value is None:
        calls.append(1)
        time.sleep(0.2)
        value = b"answer"
        client.set("llm:pooled", value)
    return value


with ThreadPoolExecutor(THREADS) as threads:
    assert set(threads.map(answer, range(THREADS))) == {b"answer"}
print(len(calls))

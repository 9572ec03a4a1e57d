# Stores hashes with redis-py's wrappers of HIMPORT. It prints "ok" at the end.
import sys

import redis

for protocol in (2, 3):
    r = redis.Redis("127.0.0.1", int(sys.argv[1]), protocol=protocol, decode_responses=True)
    r.himport_prepare("users", ["name", "age"])
    r.hset("user:1", "old", 1)
    assert r.himport_set("user:1", "users", ["Ann", 30])
    assert r.hgetall("user:1") == {"name": "Ann", "age": "30"}

    for transaction in (False, True):
        # The client prepares the fieldset again on a new connection.
        r.connection_pool.disconnect()
        pipeline = r.pipeline(transaction=transaction)
        for i in range(1000):
            pipeline.himport_set(f"user:{i}", "users", [transaction and "Bob" or "Eve", i])
        assert all(pipeline.execute())
    assert r.hgetall("user:999") == {"name": "Bob", "age": "999"}

    assert r.himport_discard("users") == 1
    r.himport_prepare("items", ["title"])
    assert r.himport_discard_all() == 1
print("ok")

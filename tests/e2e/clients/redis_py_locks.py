# Checks redis-py's locks and scripts. Prints "ok", or exits with the failed check.
import sys
import threading

import redis
from redis.exceptions import LockError, LockNotOwnedError, NoScriptError

port = int(sys.argv[1])


def connect():
    return redis.Redis(port=port)


r = connect()
r.set("count", 0)


def count():
    own = connect()
    for _ in range(10):
        with own.lock("lock:count", timeout=20, sleep=0.005):
            own.set("count", int(own.get("count")) + 1)


threads = [threading.Thread(target=count) for _ in range(6)]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
assert r.get("count") == b"60", r.get("count")

lock = r.lock("a", timeout=10)
assert lock.acquire(blocking=False)
assert not connect().lock("a", timeout=10).acquire(blocking=False)
assert lock.locked() and lock.owned()
assert lock.extend(100) and r.pttl("a") == 110_000
assert lock.extend(5, replace_ttl=True) and r.pttl("a") == 5_000
assert lock.reacquire() and r.pttl("a") == 10_000
r.set("a", "another's")
for call in (lambda: lock.extend(10), lock.reacquire, lock.release):
    try:
        call()
        raise AssertionError("the lock of another was taken for its own")
    except (LockNotOwnedError, LockError):
        pass
assert r.get("a") == b"another's"

add = r.register_script("return redis.call('incrby', KEYS[1], ARGV[1])")
assert add(keys=["n"], args=[5]) == 5
r.script_flush()
assert add(keys=["n"], args=[5]) == 10
assert r.script_exists(add.sha) == [True]
r.script_flush()
try:
    r.evalsha(add.sha, 1, "n", 1)
    raise AssertionError("a script was run that is not there")
except NoScriptError:
    pass
with r.pipeline() as pipe:
    add(keys=["n"], args=[1], client=pipe)
    pipe.get("n")
    assert pipe.execute() == [11, b"11"]
print("ok")

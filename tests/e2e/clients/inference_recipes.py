# Runs the recipes of docs/inference.md verbatim. Prints "ok" if each behaves as documented.
import sys
import threading
import time
import redis

sys.dont_write_bytecode = True
from manual_recipes import load

recipes = load()
client = redis.Redis(port=int(sys.argv[1]))
calls = []


def model():
    calls.append(1)
    time.sleep(0.2)
    return b"answer"


# One call for all who ask at once, each on a connection of its own; then none.
answers = []
askers = [
    threading.Thread(target=lambda: answers.append(recipes["cached"](client, "q", model)))
    for _ in range(20)
]
for asker in askers:
    asker.start()
for asker in askers:
    asker.join()
assert answers == [b"answer"] * 20 and len(calls) == 1, (answers, calls)
assert recipes["cached"](client, "q", model) == b"answer" and len(calls) == 1
assert client.ttl("q") == 600

client.mset({f"{version}:{i}": i for version in ("v1", "v2") for i in range(500)})
assert client.execute_command("DELPREFIX", "v1:") == 500 and client.dbsize() == 501

# A budget is spent up to its bound, and no further.
tokens, blocks = list(range(800)), [bytes([i]) * 600_000 for i in range(3)]
recipes["store_blocks"](client, "m", tokens, blocks)
assert recipes["cached_prefix"](client, "m", tokens) == blocks
assert recipes["cached_prefix"](client, "m", tokens[:600] + [7] * 300) == blocks[:2]
assert recipes["cached_prefix"](client, "m", [7] + tokens) == []

assert recipes["spend"](client, "a", 600, 1000) and not recipes["spend"](client, "a", 401, 1000)
assert recipes["spend"](client, "a", 400, 1000) and client.ttl("budget:a") == 86400

print("ok")

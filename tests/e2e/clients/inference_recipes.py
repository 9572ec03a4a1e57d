# Runs the recipes of docs/inference.md verbatim. Prints "ok" if each behaves as documented.
import sys
import threading
import time
import redis

sys.dont_write_bytecode = True
from manual_recipes import load, numpy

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

# Rows share one list of names, whichever features the caller has, and in whichever order.
names = ["clicks_7d", "country", "orders_7d", "refunds_7d"]
recipes["store_rows"](client, {i: dict.fromkeys(reversed(names[i % 4:]), i) for i in range(1000, 3000)}, names)
if numpy is not None:
    matrix = recipes["read_matrix"](client, ["user:1006", "user:5"], ["orders_7d", "country"])
    assert numpy.array_equal(matrix, [[1006, numpy.nan], [numpy.nan] * 2], equal_nan=True)
    assert recipes["read_matrix"](client, [], ["country"]).shape == (0, 1)
    client.hset("user:1007", "country", "us")
    try:
        recipes["read_matrix"](client, ["user:1006", "user:1007"], ["country"])
        raise AssertionError("text was taken for a number")
    except ValueError as error:
        assert "user:1007" in str(error)
assert client.info()["hash_schemas"] == 1 and client.ttl("user:2999") > 86000
client.delete(*(f"user:{i}" for i in range(1000, 3000)))

if numpy is not None:
    keys = [f"item:{i}" for i in range(6000)]
    table = numpy.random.default_rng(1).normal(size=(len(keys), len(names)))
    recipes["store_table"](client, keys, names, table)
    assert numpy.array_equal(recipes["read_matrix"](client, keys, names), table.astype("f4"))
    client.delete(*keys)

if numpy is not None:
    rows = numpy.arange(400, dtype="<f4").reshape(100, 4)
    client.mset({f"user:{i}": row.tobytes() for i, row in enumerate(rows)})
    ids = [7, 99, 1000, 0]
    wanted = numpy.array([rows[7], rows[99], [0] * 4, rows[0]])
    vectors, states = recipes["packed_features"](client, "user:", ids, 4)
    assert (vectors == wanted).all() and states.tolist() == [1, 1, 0, 1]

print("ok")

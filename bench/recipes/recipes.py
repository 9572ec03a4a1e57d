# Times the recipes of docs/inference.md against the usual approaches, and prints their medians.
import os
import pathlib
import statistics
import sys
import time
import redis

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).parents[2] / "tests" / "e2e" / "clients"))
from manual_recipes import load, numpy

IS_TOY = "MAYFLY_BENCH_TOY" in os.environ
ROUNDS = 1 if IS_TOY else 7
CALLS = 5 if IS_TOY else 300
IDS, DIMENSIONS = 1000, 64
OLD_KEYS = 1_000 if IS_TOY else 50_000
BUDGET = 10**12
SCRIPT = """
local used = redis.call('INCRBY', KEYS[1], ARGV[1])
if used > tonumber(ARGV[2]) then redis.call('DECRBY', KEYS[1], ARGV[1]) return 0 end
if used == tonumber(ARGV[1]) then redis.call('EXPIRE', KEYS[1], 86400) end
return tonumber(ARGV[1])
"""

client, server = redis.Redis(port=int(sys.argv[1])), int(sys.argv[2])
recipes = load()


def server_cpu():
    """Returns the CPU time of all the server's threads, in seconds."""
    fields = pathlib.Path(f"/proc/{server}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def compare(title, ways, clock, unit, calls=CALLS, before=lambda: None):
    """Runs each way `calls` times a round; `before` is not timed."""
    times, used = {name: [] for name in ways}, dict.fromkeys(ways, 0)
    for _ in range(ROUNDS):
        for name, run in ways.items():
            before()
            used[name] -= server_cpu()
            began = clock()
            for _ in range(calls):
                run()
            times[name].append((clock() - began) / calls)
            used[name] += server_cpu()
    for name, took in times.items():
        own = used[name] / (ROUNDS * calls)
        print(f"| {title} | {name} | {statistics.median(took) * unit:.0f} | {own * unit:.0f} |")


def spend_watching(team, tokens, budget):
    key = f"watched:{team}"

    def change(pipe):
        used = int(pipe.get(key) or 0)
        pipe.multi()
        if used + tokens <= budget:
            pipe.incrby(key, tokens)
            if used == 0:
                pipe.expire(key, 86400)

    client.transaction(change, key)


def retire_by_scan(version):
    pipe = client.pipeline(transaction=False)
    for i, key in enumerate(client.scan_iter(f"{version}:*", count=1000)):
        pipe.unlink(key)
        if i % 1000 == 999:
            pipe.execute()
    pipe.execute()


def fill():
    for version in ("v1", "v2"):
        for start in range(0, OLD_KEYS, 1000):
            client.mset({f"{version}:{i}": "answer" for i in range(start, start + 1000)})


print("| | way | takes | of the server's CPU |\n|---|---|---|---|")
if numpy is not None:
    rows = numpy.random.default_rng(1).random((IDS, DIMENSIONS), "f4")
    client.mset({f"user:{i}": row.tobytes() for i, row in enumerate(rows)})
    ids = list(range(IDS))

    def one_by_one():
        values = client.mget([f"user:{i}" for i in ids])
        return numpy.stack([numpy.frombuffer(value, "<f4") for value in values])

    def joined():
        values = client.mget([f"user:{i}" for i in ids])
        empty = bytes(4 * DIMENSIONS)
        return numpy.frombuffer(b"".join(v or empty for v in values), "<f4").reshape(-1, DIMENSIONS)

    compare(
        f"{IDS} vectors of {DIMENSIONS}, µs of the client's CPU",
        {
            "MGET, each by itself": one_by_one,
            "MGET, joined": joined,
            "VECGET": lambda: recipes["packed_features"](client, "user:", ids, DIMENSIONS),
        },
        time.process_time,
        1e6,
        max(1, CALLS // 10),
    )
script = client.register_script(SCRIPT)
compare(
    "tokens spent, µs",
    {
        "WATCH and MULTI": lambda: spend_watching("a", 7, BUDGET),
        "a script": lambda: script(keys=["scripted:a"], args=[7, BUDGET]),
        "INCREX": lambda: recipes["spend"](client, "a", 7, BUDGET),
    },
    time.perf_counter,
    1e6,
)
compare(
    f"{OLD_KEYS} of {2 * OLD_KEYS} keys retired, ms",
    {
        "SCAN and UNLINK": lambda: retire_by_scan("v1"),
        "DELPREFIX": lambda: client.execute_command("DELPREFIX", "v1:"),
    },
    time.perf_counter,
    1e3,
    1,
    fill,
)

# Times loads and reads of a float32 table, and prints the samples as JSON.
# mayfly gets columns. Redis gets one packed string per row, the fastest that a user can do by hand.
import json
import sys
import time
from statistics import median
from typing import Any

import numpy
from redis import Redis

JOB = json.loads(sys.argv[1])
ROWS, NAMES = JOB["rows"], JOB["names"]
ROWS_PER_WRITE = 5000
ROWS_PER_READ = 1000
RANDOM = numpy.random.default_rng(1)
TABLE = RANDOM.normal(0, 9, (ROWS, len(NAMES))).astype("<f4")
KEYS = [b"user:%d" % row for row in range(ROWS)]


class PackedRows:
    def __init__(self, server: dict[str, Any]) -> None:
        self.name = server["name"]
        self.client = Redis("127.0.0.1", server["port"], socket_timeout=120)

    def write(self, keys: list[bytes], rows: numpy.ndarray) -> None:
        self.client.mset(dict(zip(keys, map(bytes, rows))))

    def read(self, keys: list[bytes]) -> numpy.ndarray:
        return numpy.frombuffer(b"".join(self.client.mget(keys)), "<f4")

    def settle(self) -> None:
        states = ("aof_rewrite_in_progress", "rdb_bgsave_in_progress")
        while any(map(self.client.info("persistence").get, states)):
            time.sleep(0.05)


class Columns(PackedRows):
    def write(self, keys: list[bytes], rows: numpy.ndarray) -> None:
        columns = [word for name, column in zip(NAMES, rows.T) for word in (name, "FP32", column.tobytes())]
        self.client.execute_command("HSETROWS", len(keys), *keys, "FIELDS", len(NAMES), *columns)

    def read(self, keys: list[bytes]) -> numpy.ndarray:
        call = ("HMATRIX", len(keys), *keys, "FP32", "TEXT", "FIELDS", len(NAMES), *NAMES)
        return numpy.frombuffer(self.client.execute_command(*call)[0], "<f4")


def time_load(layout: PackedRows) -> dict[str, float]:
    layout.client.execute_command("FLUSHALL", "SYNC")
    start = time.perf_counter()
    for at in range(0, ROWS, ROWS_PER_WRITE):
        layout.write(KEYS[at : at + ROWS_PER_WRITE], TABLE[at : at + ROWS_PER_WRITE])
    rate = ROWS / (time.perf_counter() - start)
    layout.settle()
    return {"throughputPerS": rate}


def time_reads(layout: PackedRows) -> dict[str, float]:
    latencies_us = []
    end = time.perf_counter() + JOB["seconds"]
    while not latencies_us or time.perf_counter() < end:
        rows = RANDOM.integers(ROWS, size=ROWS_PER_READ)
        keys = [KEYS[row] for row in rows.tolist()]
        start = time.perf_counter()
        matrix = layout.read(keys)
        latencies_us.append((time.perf_counter() - start) * 1e6)
        assert numpy.array_equal(matrix, TABLE[rows].ravel()), f"{layout.name} has other values"
    return {"latencyUsP50": median(latencies_us)}


def main() -> None:
    layouts = [(Columns if each["name"].startswith("mayfly") else PackedRows)(each) for each in JOB["servers"]]
    samples = [
        {"run": run, "workload": f"tables {len(NAMES)} {name}", "server": layout.name, "figures": measure(layout)}
        for name, measure in {"load": time_load, "read": time_reads}.items()
        for run in range(1, JOB["runs"] + 1)
        for layout in layouts
    ]
    print(json.dumps(samples))


main()

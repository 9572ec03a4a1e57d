# Times the loads and reads of one table, and prints the samples as JSON.
# mayfly's load includes the start of its loader. Python's does not include its own start or imports.
import json
import multiprocessing
import sys
import time
from collections.abc import Callable, Iterator

import numpy
import pyarrow
import pyarrow.parquet
from versioned_layouts import Layout, PackedRows, VersionedTable, matrix_of

JOB = json.loads(sys.argv[1])
ROWS = JOB["rows"]
SHAPE = JOB["shape"]
IS_MIXED = SHAPE == "mixed"
NAMES = ["f1", "f100", "f198"] if SHAPE == "3of200" else None
PATH = f"{JOB['folder']}/table.parquet"
RANDOM = numpy.random.default_rng(1)
CALLS_PER_TURN = 20


def generate() -> tuple[numpy.ndarray, pyarrow.RecordBatch]:
    ids = RANDOM.permutation(ROWS) * 7 + 10**6
    if SHAPE == "vector":
        values = RANDOM.standard_normal(ROWS * 1536, "f4")
        return ids, pyarrow.record_batch({"vector": pyarrow.FixedSizeListArray.from_arrays(values, 1536)})
    width = 10 if IS_MIXED else int(SHAPE.split("of")[-1])
    columns = {f"f{i}": RANDOM.standard_normal(ROWS, "f4") for i in range(width)}
    if not IS_MIXED:
        return ids, pyarrow.record_batch(columns)

    def nullable(values: numpy.ndarray) -> pyarrow.Array:
        return pyarrow.array(values, mask=RANDOM.random(ROWS) < 0.1)

    columns |= {
        "f1": nullable(columns["f1"]),
        "clicks": nullable(RANDOM.integers(5000, size=ROWS, dtype="i4")),
        "item": RANDOM.integers(10**12, size=ROWS),
        "is_new": RANDOM.random(ROWS) < 0.5,
        "seen_at": RANDOM.integers(17 * 10**14, 18 * 10**14, ROWS).view("M8[us]"),
        "city": nullable(RANDOM.choice(["Ulm", "Lagos", "San Jose", "Buenos Aires"], ROWS)),
    }
    return numpy.array([b"user-%011d" % id for id in ids.tolist()]), pyarrow.record_batch(columns)


def settle(layout: Layout) -> None:
    while any(map(layout.client.info("persistence").get, ("aof_rewrite_in_progress", "rdb_bgsave_in_progress"))):
        time.sleep(0.05)


def time_load(layout: Layout) -> dict[str, float]:
    layout.client.execute_command("FLUSHALL", "SYNC")
    start = time.perf_counter()
    layout.load(PATH, JOB["mayfly"])
    rate = ROWS / (time.perf_counter() - start)
    settle(layout)
    return {"throughputPerS": rate}


def check(read: Callable, ids: numpy.ndarray, table: pyarrow.RecordBatch) -> None:
    rows = RANDOM.integers(ROWS, size=1000)
    expected = table.take(rows).select(NAMES or table.column_names)
    found = read(ids[rows])
    if IS_MIXED:
        assert found.select(table.column_names).equals(pyarrow.table(expected))
    else:
        assert numpy.array_equal(found, matrix_of(expected))


def latencies_us(read: Callable, ids: numpy.ndarray, count: int) -> Iterator[float]:
    for call in ids[RANDOM.integers(ROWS, size=(CALLS_PER_TURN, count))]:
        start = time.perf_counter()
        read(call)
        yield (time.perf_counter() - start) * 1e6


def time_reads(readers: dict[str, Callable], ids: numpy.ndarray, count: int, seconds: float) -> dict[str, float]:
    """The readers take turns, so that a busy moment slows them all."""
    times = {name: [] for name in readers}
    end = time.perf_counter() + seconds
    while not all(times.values()) or time.perf_counter() < end:
        for name, read in readers.items():
            times[name] += latencies_us(read, ids, count)
    return {name: float(numpy.median(values)) for name, values in times.items()}


def refresh(kind: type[Layout], port: int) -> None:
    kind(port, IS_MIXED, NAMES).load(PATH, JOB["mayfly"])


def time_refresh(layout: Layout, ids: numpy.ndarray) -> dict[str, float]:
    loader = multiprocessing.get_context("spawn").Process(target=refresh, args=(type(layout), layout.port))
    loader.start()
    times = []
    while not times or loader.is_alive():
        times += latencies_us(layout.read, ids, 100)
    assert loader.exitcode == 0
    settle(layout)
    return {"latencyUsP99": float(numpy.percentile(times, 99))}


def measure() -> Iterator[tuple[int, str, str, dict[str, float]]]:
    ids, table = generate()
    column = pyarrow.array(ids).cast(pyarrow.string()) if IS_MIXED else ids
    pyarrow.parquet.write_table(pyarrow.table(table).append_column("id", [column]), PATH)
    kinds = {"mayfly": VersionedTable, "redis": PackedRows}
    layouts = {each["name"]: kinds[each["name"]](each["port"], IS_MIXED, NAMES) for each in JOB["servers"]}
    runs = range(1, JOB["runs"] + 1)
    for name, layout in layouts.items():
        empty_bytes = layout.client.info("memory")["used_memory"]
        for run in runs:
            yield run, "load", name, time_load(layout)
        yield 1, "memory", name, {"bytesPerKey": (layout.client.info("memory")["used_memory"] - empty_bytes) / ROWS}
    readers = {name: layout.read for name, layout in layouts.items()}
    readers |= {f"{name}-socket": layout.read_bare for name, layout in layouts.items()}
    for read in readers.values():
        check(read, ids, table)
    for count in 1, 100, 1000:
        time_reads(readers, ids, count, JOB["warmSeconds"])
        for run in runs:
            for name, latency in time_reads(readers, ids, count, JOB["seconds"]).items():
                yield run, f"read {count}", name, {"latencyUsP50": latency}
    for run in runs:
        for name, layout in layouts.items():
            yield run, "refresh", name, time_refresh(layout, ids)


if __name__ == "__main__":
    samples = [
        {"run": run, "workload": f"versioned {SHAPE} {workload}", "server": server, "figures": figures}
        for run, workload, server, figures in measure()
    ]
    print(json.dumps(samples))

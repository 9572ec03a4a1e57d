# Times each way from entity IDs to a float32 matrix, and prints the samples as JSON.
import json
import pathlib
import platform
import sys
import time
from collections.abc import Callable, Iterator
from importlib.metadata import version
from itertools import cycle
from statistics import median
from typing import Any

sys.path.append(str(pathlib.Path(__file__).parents[3] / "examples"))

# This import turns off Feast's telemetry, so it precedes the others.
from feast_table import COUNTS, FEATURES, FLOATS, create_table, filled_store

import matrix_readers as readers
import numpy
import pandas
from feast import FeatureStore
from feast_features import entity_keys, find_features, read_matrix
from redis import Redis
from redis.utils import HIREDIS_AVAILABLE

# Takes entity IDs, and returns their matrix.
Method = Callable[[list[int]], numpy.ndarray]

JOB = json.loads(sys.argv[1])
ROWS = JOB["rows"]
# The numbers of entities per call, by the number of features.
TEXT_SHAPES = {50: [1, 100, 1000], 200: [1000]}
FEAST_ENTITIES = 100
# One ID in 51 has no row.
ID_COUNT = ROWS + ROWS // 50
IDS_PER_WORKLOAD = 20_000
CHECKED_BATCHES = 3
ROWS_PER_WRITE = 1000
RANDOM = numpy.random.default_rng(1)


def is_mayfly(server: dict[str, Any]) -> bool:
    return server["name"].startswith("mayfly")


def connect(server: dict[str, Any]) -> Redis:
    return Redis("127.0.0.1", server["port"], single_connection_client=True)


def create_text_table(width: int) -> pandas.DataFrame:
    """Three features in ten are counts. The others have four decimals, or all of a float64."""

    def column(index: int) -> numpy.ndarray:
        if index % 10 < 3:
            return RANDOM.integers(10_000, size=ROWS)
        return RANDOM.random(ROWS).round(4) if index % 2 else RANDOM.normal(size=ROWS)

    return pandas.DataFrame({f"feature_{index}": column(index) for index in range(width)})


def write_hashes(clients: list[Redis], prefix: bytes, table: pandas.DataFrame) -> None:
    header = b"*%d\r\n" % (2 + 2 * len(table.columns)) + readers.bulk(b"HSET")
    names = [readers.bulk(name.encode()) for name in table.columns]
    for start in range(0, ROWS, ROWS_PER_WRITE):
        commands = []
        for row_id, *values in table[start : start + ROWS_PER_WRITE].itertuples(name=None):
            pairs = [name + readers.bulk(b"%r" % value) for name, value in zip(names, values)]
            commands.append(header + readers.bulk(b"%b%d" % (prefix, row_id)) + b"".join(pairs))
        for client in clients:
            readers.send_encoded(client, commands)


def with_prefix(prefix: bytes, read: readers.Reader) -> Method:
    return lambda ids: read([b"%b%d" % (prefix, each) for each in ids])


def text_methods(table: pandas.DataFrame) -> dict[str, Method]:
    """Writes the table to each server, and returns the methods that read it."""
    fields = [name.encode() for name in table.columns]
    prefix = b"row%d:" % len(fields)
    packed_prefix = b"packed%d:" % len(fields)
    clients = [connect(server) for server in JOB["servers"]]
    write_hashes(clients, prefix, table)
    methods = {}
    for server, client in zip(JOB["servers"], clients):
        if is_mayfly(server):
            methods[server["name"]] = with_prefix(prefix, readers.by_hmatrix(client, fields, "TEXT"))
            continue
        rows = enumerate(table.to_numpy("<f4"))
        client.mset({b"%b%d" % (packed_prefix, row_id): row.tobytes() for row_id, row in rows})
        methods |= {
            "redis": with_prefix(prefix, readers.by_pipeline(client, fields)),
            "redis-by-hand": with_prefix(prefix, readers.by_hand(client, fields, readers.text_numbers)),
            "redis-packed": with_prefix(packed_prefix, readers.by_packed_rows(client, len(fields))),
        }
    return methods


def through_feast(store: FeatureStore, ids: list[int]) -> numpy.ndarray:
    found = store.get_online_features(FEATURES, {"user_id": ids}).to_dict()
    return numpy.array([found[name] for name in COUNTS + FLOATS], "f4").T


def feast_methods(server: dict[str, Any], table: pandas.DataFrame) -> dict[str, Method]:
    """Writes the table to one server through Feast, and returns the methods that read it."""
    store = filled_store(server, table, JOB["folder"])
    [(join_keys, features)] = find_features(store, FEATURES).items()
    fields = [feature.field for feature in sorted(features)]

    def with_keys(read: readers.Reader) -> Method:
        return lambda ids: read(entity_keys(store, join_keys, {"user_id": ids}))

    if is_mayfly(server):
        return {
            server["name"]: with_keys(readers.by_hmatrix(connect(server), fields, "FEAST")),
            f"{server['name']}-example": lambda ids: read_matrix(store, FEATURES, {"user_id": ids}),
        }
    return {
        "redis": lambda ids: through_feast(store, ids),
        "redis-by-hand": with_keys(readers.by_hand(connect(server), fields, readers.feast_numbers)),
    }


def time_calls(method: Method, batches: Iterator[list[int]], seconds: float) -> dict[str, float]:
    latencies_us = []
    end = time.perf_counter() + seconds
    while not latencies_us or time.perf_counter() < end:
        ids = next(batches)
        start = time.perf_counter()
        method(ids)
        latencies_us.append((time.perf_counter() - start) * 1e6)
    return {"latencyUsP50": median(latencies_us)}


def compare(
    workload: str, table: pandas.DataFrame, count: int, methods: dict[str, Method]
) -> Iterator[dict[str, Any]]:
    """Checks each method against the table, warms it up, and lets the methods take turns."""
    batches = RANDOM.integers(ID_COUNT, size=(IDS_PER_WORKLOAD // count, count)).tolist()
    for ids in [*batches[:CHECKED_BATCHES], [ID_COUNT, 0]]:
        expected = table.reindex(ids).to_numpy("f4")
        for name, method in methods.items():
            numpy.testing.assert_array_equal(method(ids), expected, f"{workload}, {name}", strict=True)
    endless_batches = cycle(batches)
    for method in methods.values():
        time_calls(method, endless_batches, JOB["warmSeconds"])
    for run in range(1, JOB["runs"] + 1):
        for name, method in methods.items():
            figures = time_calls(method, endless_batches, JOB["seconds"])
            yield {"run": run, "workload": workload, "server": name, "figures": figures}


def main() -> None:
    parser = f"hiredis {version('hiredis')}" if HIREDIS_AVAILABLE else "no hiredis, which is unfair to Redis"
    print(f"Python {platform.python_version()}, Feast {version('feast')}, redis-py {version('redis')}, {parser}")
    samples: list[dict[str, Any]] = []
    for width, counts in TEXT_SHAPES.items():
        table = create_text_table(width)
        methods = text_methods(table)
        for count in counts:
            samples += compare(f"matrix {count}x{width}", table, count, methods)
    table = create_table(ROWS)
    methods = {}
    for server in JOB["servers"]:
        methods |= feast_methods(server, table)
    workload = f"matrix feast {FEAST_ENTITIES}x{len(FEATURES)}"
    samples += compare(workload, table[COUNTS + FLOATS], FEAST_ENTITIES, methods)
    print(json.dumps(samples))


main()

# Writes one table to each server through Feast, times reads of it, and prints the samples as JSON.
import datetime
import json
import os
import random
import sys
import time

os.environ["FEAST_USAGE"] = "False"

import numpy
import pandas
from feast import Entity, FeatureStore, FeatureView, Field, FileSource, RepoConfig, ValueType
from feast.types import Float32, Int64

JOB = json.loads(sys.argv[1])
ENTITIES_PER_READ = 100
FLOATS = [f"rate_{index}" for index in range(35)]
COUNTS = [f"count_{index}" for index in range(15)]
FEATURES = [f"activity:{name}" for name in COUNTS + FLOATS]


def create_table():
    numbers = numpy.random.default_rng(1)
    return pandas.DataFrame({
        "user_id": range(JOB["rows"]),
        "at": datetime.datetime.now(datetime.timezone.utc),
        **{name: numbers.random(JOB["rows"], "f4") for name in FLOATS},
        **{name: numbers.integers(10_000, size=JOB["rows"]) for name in COUNTS},
    })


def filled_store(server, table):
    online_store = {"type": "redis", "connection_string": f"127.0.0.1:{server['port']}", "key_ttl_seconds": 86400}
    store = FeatureStore(config=RepoConfig(
        project="features",
        provider="local",
        registry=f"{JOB['folder']}/{server['name']}.db",
        online_store=online_store,
        entity_key_serialization_version=3,
    ))
    path = f"{JOB['folder']}/users.parquet"
    table.head().to_parquet(path)
    user = Entity(name="user", join_keys=["user_id"], value_type=ValueType.INT64)
    schema = [Field(name=name, dtype=Float32 if name in FLOATS else Int64) for name in FLOATS + COUNTS]
    source = FileSource(path=path, timestamp_field="at")
    store.apply([user, FeatureView(name="activity", entities=[user], schema=schema, source=source)])
    store.write_to_online_store("activity", table)
    return store


def cpu_us(pid):
    """Reads the CPU clock of a process, whose ID Linux derives from the process's."""
    return time.clock_gettime_ns(~pid << 3 | 2) / 1000


def measure(server, store, table):
    latencies_us = []
    cpu_before_us = cpu_us(server["pid"])
    while sum(latencies_us) < JOB["seconds"] * 1e6:
        users = random.sample(range(JOB["rows"]), ENTITIES_PER_READ)
        start = time.perf_counter()
        found = store.get_online_features(FEATURES, [{"user_id": user} for user in users]).to_dict()
        latencies_us.append((time.perf_counter() - start) * 1e6)
        assert found[COUNTS[0]] == table[COUNTS[0]][users].tolist(), f"{server['name']} returned wrong features"
    return {
        "throughputPerS": len(latencies_us) / sum(latencies_us) * 1e6,
        "latencyUsP50": numpy.percentile(latencies_us, 50),
        "latencyUsP99": numpy.percentile(latencies_us, 99),
        "cpuUsPerOp": (cpu_us(server["pid"]) - cpu_before_us) / len(latencies_us),
    }


def main():
    table = create_table()
    stores = [filled_store(server, table) for server in JOB["servers"]]
    samples = [
        {"run": run, "server": server["name"], "figures": measure(server, store, table)}
        for run in range(JOB["runs"] + 1)
        for server, store in zip(JOB["servers"], stores)
    ]
    # Run 0 is the warm-up.
    print(json.dumps([sample for sample in samples if sample["run"] > 0]))


main()

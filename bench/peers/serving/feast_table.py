# The table of 50 features that the benchmarks write through Feast.
import datetime
import os
from typing import Any

os.environ["FEAST_USAGE"] = "False"

import numpy
import pandas
from feast import Entity, FeatureStore, FeatureView, Field, FileSource, RepoConfig, ValueType
from feast.types import Float32, Int64

FLOATS = [f"rate_{index}" for index in range(35)]
COUNTS = [f"count_{index}" for index in range(15)]
FEATURES = [f"activity:{name}" for name in COUNTS + FLOATS]


def create_table(rows: int) -> pandas.DataFrame:
    numbers = numpy.random.default_rng(1)
    return pandas.DataFrame({
        "user_id": range(rows),
        "at": datetime.datetime.now(datetime.timezone.utc),
        **{name: numbers.random(rows, "f4") for name in FLOATS},
        **{name: numbers.integers(10_000, size=rows) for name in COUNTS},
    })


def filled_store(server: dict[str, Any], table: pandas.DataFrame, folder: str) -> FeatureStore:
    online_store = {"type": "redis", "connection_string": f"127.0.0.1:{server['port']}", "key_ttl_seconds": 86400}
    store = FeatureStore(config=RepoConfig(
        project="features",
        provider="local",
        registry=f"{folder}/{server['name']}.db",
        online_store=online_store,
        entity_key_serialization_version=3,
    ))
    path = f"{folder}/users.parquet"
    table.head().to_parquet(path)
    user = Entity(name="user", join_keys=["user_id"], value_type=ValueType.INT64)
    schema = [Field(name=name, dtype=Float32 if name in FLOATS else Int64) for name in FLOATS + COUNTS]
    source = FileSource(path=path, timestamp_field="at")
    store.apply([user, FeatureView(name="activity", entities=[user], schema=schema, source=source)])
    store.write_to_online_store("activity", table)
    return store

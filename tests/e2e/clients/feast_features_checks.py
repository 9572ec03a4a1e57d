# Compares examples/feast_features.py with Feast itself. Takes a port and Feast's redis_type.
import datetime
import sys
import tempfile
import unittest
from typing import Any

# This import must precede Feast's.
from offline_recipes import recipe

import numpy
import pandas
from feast import Entity, FeatureService, FeatureStore, FeatureView, Field, FileSource, RepoConfig
from feast import ValueType
from feast.feature_view import FeatureViewState
from feast.infra.online_stores.helpers import _mmh3, _redis_key
from feast.on_demand_feature_view import on_demand_feature_view
from feast.protos.feast.types.EntityKey_pb2 import EntityKey
from feast.protos.feast.types.Value_pb2 import Value
from feast.types import Array, Bool, Float32, Float64, Int32, Int64, String, UnixTimestamp
from feast_features import Columns, entity_keys, read_matrix, read_values
from numpy.testing import assert_array_equal

ONLINE_STORE = {"type": "redis", "connection_string": f"127.0.0.1:{sys.argv[1]}", "redis_type": sys.argv[2]}
FOLDER = tempfile.TemporaryDirectory()
NOW = datetime.datetime.now(datetime.timezone.utc)
HOUR = datetime.timedelta(hours=1)

ID_TYPES = {"user_id": ValueType.INT64, "item_id": ValueType.STRING, "shop_id": ValueType.INT32}
USERS = [1, -2, 2**40]
ITEMS = ["a", "größe", ""]
# Each view has its columns of IDs, and each feature's type and values.
VIEWS = {
    "users": ({"user_id": USERS}, {
        "visits": (Int64, [10, 0, -(2**53) - 1]),
        "score": (Float64, [0.1, None, -numpy.inf]),
        "is_new": (Bool, [True, False, None]),
        "seen_at": (UnixTimestamp, [NOW, None, NOW - HOUR]),
    }),
    "profiles": ({"user_id": USERS[:2]}, {"score": (Int32, [-5, None])}),
    "items": ({"item_id": ITEMS}, {
        "price": (Float32, [9.99, 0.0, None]),
        "title": (String, ["Äpfel", None, ""]),
        "vector": (Array(Float32), [[0.5, 0.25], [1.0], None]),
    }),
    "pairs": ({"user_id": USERS, "item_id": ITEMS}, {"clicks": (Int64, [3, 4, 5])}),
    "shops": ({"shop_id": [7, -8]}, {"rating": (Float32, [4.5, 3.0])}),
    "site": ({}, {"load": (Float64, [0.75])}),
}
# The views alternate, so that no command's features are adjacent in the matrix.
NUMBERS = [
    "users:score", "items:price", "profiles:score", "site:load", "users:visits", "pairs:clicks",
    "shops:rating", "users:is_new",
]
# The last rows repeat an entity, combine known IDs into an unknown pair, and have unknown IDs.
ENTITIES = {
    "user_id": [*USERS, 1, 1, 99],
    "item_id": [*ITEMS, "a", "größe", "unknown"],
    "shop_id": [7, -8, 7, 7, 0, 99],
}


def open_store(project: str, version: int = 3, **registry: bool) -> FeatureStore:
    return FeatureStore(config=RepoConfig(
        project=project,
        provider="local",
        registry={"path": f"{FOLDER.name}/{project}.db", **registry},
        online_store=dict(ONLINE_STORE),
        entity_key_serialization_version=version,
    ))


def add_view(store: FeatureStore, name: str, ids: Columns, features: dict[str, Any]) -> None:
    """Materializes a view whose rows are already older than its TTL."""
    path = f"{FOLDER.name}/{store.project}-{name}.parquet"
    columns = {feature: values for feature, (_, values) in features.items()}
    pandas.DataFrame({**ids, **columns, "at": NOW - 2 * HOUR}).to_parquet(path)
    entities = [Entity(name=key[:-3], join_keys=[key], value_type=ID_TYPES[key]) for key in ids]
    schema = [Field(name=feature, dtype=dtype) for feature, (dtype, _) in features.items()]
    source = FileSource(name=name, path=path, timestamp_field="at")
    view = FeatureView(name=name, entities=entities, schema=schema, source=source, ttl=HOUR)
    store.apply([*entities, view])
    store.materialize(NOW - 3 * HOUR, NOW, [name])
    store.refresh_registry()


def filled_store(project: str, version: int = 3) -> FeatureStore:
    store = open_store(project, version)
    for name, (ids, features) in VIEWS.items():
        add_view(store, name, ids, features)
    return store


def feast_values(store: FeatureStore, references: list[str]) -> dict[str, list[Any]]:
    found = store.get_online_features(references, ENTITIES, full_feature_names=True).to_dict()
    return {reference: found[reference.replace(":", "__")] for reference in references}


def feast_matrix(store: FeatureStore, references: list[str], dtype: str) -> numpy.ndarray:
    columns = [
        [value.timestamp() if isinstance(value, datetime.datetime) else value for value in values]
        for values in feast_values(store, references).values()
    ]
    return numpy.array(columns, "float64").astype(dtype).T


class FeastFeaturesTest(unittest.TestCase):
    store: FeatureStore

    @classmethod
    def setUpClass(cls) -> None:
        cls.store = filled_store("shop")

    def assert_equals_feast(self, store: FeatureStore, references: list[str], dtype: str) -> None:
        matrix = read_matrix(store, references, ENTITIES, dtype)
        assert_array_equal(matrix, feast_matrix(store, references, dtype), strict=True)
        self.assertFalse(numpy.isnan(matrix[0]).any(), "the first entity has every feature")

    def test_matrix_equals_feast(self) -> None:
        self.assert_equals_feast(self.store, NUMBERS, "float32")
        self.assert_equals_feast(self.store, ["users:seen_at", *NUMBERS], "float64")

    def test_matrix_equals_feast_with_keys_of_version_2(self) -> None:
        self.assert_equals_feast(filled_store("old", version=2), NUMBERS, "float32")

    def test_matrix_follows_a_new_version_of_a_view(self) -> None:
        store = open_store("versions", enable_online_feature_view_versioning=True)
        for dtype, rating in (Float32, 1), (Float64, 2):
            add_view(store, "shops", {"shop_id": [7]}, {"rating": (dtype, [rating])})
            self.assert_equals_feast(store, ["shops:rating"], "float32")
            self.assertEqual(read_matrix(store, ["shops:rating"], ENTITIES)[0, 0], rating)

    def test_reads_during_a_load_need_the_registrys_option(self) -> None:
        job = open_store("loading")
        add_view(job, "shops", *VIEWS["shops"])
        view = job.get_feature_view("shops")
        view.state = FeatureViewState.MATERIALIZING
        job.registry.apply_feature_view(view, job.project)
        with self.assertRaisesRegex(ValueError, "MATERIALIZING"):
            read_matrix(open_store("loading"), ["shops:rating"], ENTITIES)
        reader = open_store("loading", serve_features_while_materializing=True)
        self.assert_equals_feast(reader, ["shops:rating"], "float32")

    def test_values_equal_feast(self) -> None:
        references = ["items:title", "users:seen_at", *NUMBERS, "items:vector"]
        values = read_values(self.store, references, ENTITIES)
        numpy.testing.assert_equal(values, feast_values(self.store, references))
        self.assertEqual(values["items:title"], ["Äpfel", None, "", "Äpfel", None, None])
        self.assertEqual(values["users:visits"][2], -(2**53) - 1)

    def test_ids_may_be_arrays_or_empty(self) -> None:
        arrays = {name: numpy.array(ids) for name, ids in ENTITIES.items()}
        expected = feast_matrix(self.store, NUMBERS, "float32")
        assert_array_equal(read_matrix(self.store, NUMBERS, arrays), expected)
        empty = {name: [] for name in ENTITIES}
        self.assertEqual(read_matrix(self.store, NUMBERS, empty).shape, (0, len(NUMBERS)))
        self.assertEqual(read_values(self.store, ["items:title"], empty), {"items:title": []})

    def test_entities_may_be_rows_and_are_converted_as_in_feast(self) -> None:
        rows = pandas.DataFrame(ENTITIES).to_dict("records")
        expected = feast_matrix(self.store, NUMBERS, "float32")
        assert_array_equal(read_matrix(self.store, NUMBERS, rows), expected)
        titles = ["items:title"]
        self.assertEqual(read_values(self.store, titles, rows), feast_values(self.store, titles))
        self.assertEqual(read_matrix(self.store, NUMBERS, []).shape, (0, len(NUMBERS)))
        store = open_store("converted")
        add_view(store, "pairs", {"user_id": [1], "item_id": ["5"]}, {"clicks": (Int64, [3])})
        rows = [{"user_id": "1", "item_id": 5}, {"item_id": "5", "user_id": 1.0}]
        self.assertEqual(store.get_online_features(["pairs:clicks"], rows).to_dict()["clicks"], [3, 3])
        self.assertEqual(read_values(store, ["pairs:clicks"], rows), {"pairs:clicks": [3, 3]})

    def test_recipe_of_the_manual(self) -> None:
        matrix, titles = recipe("model_input")(self.store, 1, ["a", "unknown"])
        assert_array_equal(matrix, numpy.float32([[10, 9.99, 3], [10, numpy.nan, numpy.nan]]))
        self.assertEqual(titles, ["Äpfel", None])

    def test_keys_equal_those_of_feast(self) -> None:
        ids = {
            "user_id": [0, -(2**63), 2**63 - 1],
            "item_id": ["", "größe", "x" * 300],
            "shop_id": [0, -(2**31), 2**31 - 1],
        }
        for version in 2, 3:
            store = open_store("keys", version)
            for names in *([name] for name in ids), list(ids):
                expected = []
                for row in range(3):
                    values = [{f"{ID_TYPES[name].name.lower()}_val": ids[name][row]} for name in names]
                    key = EntityKey(join_keys=names, entity_values=[Value(**each) for each in values])
                    expected.append(_redis_key("keys", key, version))
                join_keys = tuple((name, ID_TYPES[name]) for name in sorted(names))
                self.assertEqual(entity_keys(store, join_keys, ids), expected)

    def test_unreadable_rows_raise(self) -> None:
        ids = {"user_id": [500, 501]}
        text_key, hash_key = entity_keys(self.store, (("user_id", ValueType.INT64),), ids)
        client = self.store.provider.online_store._get_client(self.store.config.online_store)
        client.set(text_key, "not a hash")
        client.hset(hash_key, _mmh3("users:visits"), Value(string_val="7").SerializeToString())
        for user in ids["user_id"]:
            with self.assertRaisesRegex(ValueError, "Cannot read row 1"):
                read_matrix(self.store, ["users:visits"], {"user_id": [1, user]})

    def test_on_demand_views_are_refused(self) -> None:
        store = open_store("on_demand")
        add_view(store, "shops", *VIEWS["shops"])

        @on_demand_feature_view(
            sources=[store.get_feature_view("shops")], schema=[Field(name="stars", dtype=Float64)]
        )
        def derived(rows: pandas.DataFrame) -> pandas.DataFrame:
            return pandas.DataFrame({"stars": rows["rating"].astype("float64") * 2})

        store.apply([derived])
        for read in read_matrix, read_values:
            with self.assertRaisesRegex(ValueError, "OnDemandFeatureView derived: use get_online"):
                read(store, ["shops:rating", "derived:stars"], ENTITIES)

    def test_other_requests_are_refused(self) -> None:
        service = FeatureService(name="ranker", features=[self.store.get_feature_view("users")])
        for references, entities, message in [
            (["items:title"], ENTITIES, "items:title as a number"),
            (["items:vector"], ENTITIES, "items:vector as a number"),
            (["users:seen_at"], ENTITIES, "use float64"),
            (["users:misspelt"], ENTITIES, "misspelt"),
            (["misspelt:visits"], ENTITIES, "misspelt"),
            (["users:visits", "users:visits"], ENTITIES, "Duplicate"),
            (["users@v1:visits"], ENTITIES, "or a version"),
            (service, ENTITIES, "a feature service"),
            (["pairs:clicks"], {"user_id": [1]}, "no column item_id"),
            (["pairs:clicks"], {"user_id": [1], "item_id": ITEMS}, "the same length"),
            (["items:price"], {"item_id": "abc"}, "lists of IDs"),
            (["users:visits"], [{"user_id": 1}, {"item_id": "a"}], "the same join keys"),
            (["items:price"], {"item_id": ["a", None]}, "item_id is null"),
            (["users:visits"], {"user_id": ["one"]}, "must be INT64"),
            (["shops:rating"], {"shop_id": [2**31]}, "must be INT32"),
        ]:
            with self.subTest(message), self.assertRaisesRegex(Exception, message):
                read_matrix(self.store, references, entities)
        with self.assertRaisesRegex(ValueError, "use float32 or float64"):
            read_matrix(self.store, NUMBERS, ENTITIES, "int64")
        with self.assertRaisesRegex(ValueError, "day is not INT32"):
            entity_keys(self.store, (("day", ValueType.UNIX_TIMESTAMP),), {"day": [NOW]})
        with self.assertRaisesRegex(ValueError, "serialization_version 1"):
            entity_keys(open_store("keys", version=1), (("user_id", ValueType.INT64),), ENTITIES)


with FOLDER:
    unittest.main(argv=sys.argv[:1], buffer=True, warnings="ignore")

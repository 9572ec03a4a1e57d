# Reads a Feast store with HMATRIX and HROWS, in place of get_online_features(). Feast keeps the
# registry and materializes the rows. Some of its functions below are private, so pin its version.
import struct
from collections.abc import Mapping, Sequence
from itertools import repeat
from typing import Any, NamedTuple

import numpy
import pandas
from feast import FeatureStore, FeatureView, ValueType
from feast.feature_view import DUMMY_ENTITY_FIELD, DUMMY_ENTITY_ID, DUMMY_ENTITY_VAL
from feast.infra.online_stores.helpers import _mmh3
from feast.infra.online_stores.redis import _versioned_fv_name
from feast.protos.feast.types.Value_pb2 import Value
from feast.type_map import feast_value_type_to_python_type
from feast.utils import _get_cached_request_context
from numpy.typing import DTypeLike, NDArray
from redis import RedisCluster

PRECISIONS = {numpy.dtype("<f4"): "FP32", numpy.dtype("<f8"): "FP64"}
NUMBERS = {ValueType.INT32, ValueType.INT64, ValueType.FLOAT, ValueType.DOUBLE, ValueType.BOOL}
INTEGER_IDS = {ValueType.INT32: struct.Struct("<IIi"), ValueType.INT64: struct.Struct("<IIq")}

# One column of IDs for each join key, such as {"user_id": [7, 7], "item_id": ["a", "b"]}.
Columns = Mapping[str, Sequence[Any]]
# As in Feast: columns, or rows such as [{"user_id": 7, "item_id": "a"}].
Entities = Columns | Sequence[Mapping[str, Any]]
# The names and types of a view's join keys, sorted by name.
JoinKeys = tuple[tuple[str, ValueType], ...]


class Feature(NamedTuple):
    column: int
    reference: str
    value_type: ValueType
    field: bytes


def read_matrix(
    store: FeatureStore, references: Sequence[str], entities: Entities, dtype: DTypeLike = "float32"
) -> NDArray[numpy.floating]:
    """Returns one row per entity and one column per reference, with NaN for missing values.

    Booleans are 0 or 1, and times are seconds since 1970.
    """
    precision = PRECISIONS.get(numpy.dtype(dtype))
    if precision is None:
        raise ValueError(f"Cannot read a matrix of {numpy.dtype(dtype)}: use float32 or float64")
    groups = find_features(store, references)
    entities = as_columns(entities)
    matrix = numpy.empty((count_rows(entities), len(references)), dtype)
    for join_keys, features in groups.items():
        for _, reference, value_type, _ in features:
            if value_type in NUMBERS:
                continue
            if value_type != ValueType.UNIX_TIMESTAMP:
                raise ValueError(f"Cannot read {reference} as a number: use read_values()")
            if precision == "FP32":
                raise ValueError(f"Cannot read the time {reference} as float32: use float64")
        keys = entity_keys(store, join_keys, entities)
        if not keys:
            continue
        data, statuses = send(store, "HMATRIX", keys, [precision, "FEAST"], features)
        if max(statuses) >= 2:
            row = statuses.index(max(statuses))
            raise ValueError(f"Cannot read row {row}: its key or one of its values has another type")
        columns = [feature.column for feature in features]
        matrix[:, columns] = numpy.frombuffer(data, dtype).reshape(len(keys), -1)
    return matrix


def read_values(
    store: FeatureStore, references: Sequence[str], entities: Entities
) -> dict[str, list[Any]]:
    """Returns each reference's values, with None for missing ones. They may have any type."""
    groups = find_features(store, references)
    entities = as_columns(entities)
    values: dict[str, list[Any]] = {reference: [] for reference in references}
    for join_keys, features in groups.items():
        keys = entity_keys(store, join_keys, entities)
        cells = send(store, "HROWS", keys, [], features) if keys else []
        for index, feature in enumerate(features):
            values[feature.reference] = [
                feast_value_type_to_python_type(Value.FromString(cell or b""), feature.value_type)
                for cell in cells[index :: len(features)]
            ]
    return values


def find_features(store: FeatureStore, references: Sequence[str]) -> dict[JoinKeys, list[Feature]]:
    """Groups the features by their join keys, because views with the same ones share a hash."""
    if store.config.online_store.type != "redis":
        raise ValueError("Cannot read this store: its online store must have the type redis")
    if not isinstance(references, (list, tuple)) or any("@" in each for each in references):
        raise ValueError("Cannot read a feature service or a version: list each view:feature")
    # Feast rejects unknown features and disabled views, and caches this until the registry changes.
    context = _get_cached_request_context(store.registry, store.project, list(references), True)
    _, on_demand_views, _, _, _, views, *_ = context
    for view in [*on_demand_views, *(view for view, _ in views)]:
        if not isinstance(view, FeatureView):
            kind = type(view).__name__
            raise ValueError(f"Cannot read the {kind} {view.name}: use get_online_features()")
    columns = {reference: column for column, reference in enumerate(references)}
    groups: dict[JoinKeys, list[Feature]] = {}
    for view, names in views:
        id_fields = view.entity_columns or [DUMMY_ENTITY_FIELD]
        join_keys = tuple(sorted((each.name, each.dtype.to_value_type()) for each in id_fields))
        dtypes = {each.name: each.dtype for each in view.features}
        stored_name = _versioned_fv_name(view, store.config)
        for name in names:
            reference = f"{view.name}:{name}"
            field = _mmh3(f"{stored_name}:{name}")
            feature = Feature(columns[reference], reference, dtypes[name].to_value_type(), field)
            groups.setdefault(join_keys, []).append(feature)
    return groups


def entity_keys(store: FeatureStore, join_keys: JoinKeys, entities: Columns) -> list[bytes]:
    """Returns the same keys as Feast's _redis_key(), without a protobuf message for each."""
    version = store.config.entity_key_serialization_version
    if version not in (2, 3):
        raise ValueError(f"Cannot build keys of entity_key_serialization_version {version}")
    if not entities:
        return []
    entities = {**entities, DUMMY_ENTITY_ID: [DUMMY_ENTITY_VAL] * count_rows(entities)}
    names = [name.encode() for name, _ in join_keys]
    if version == 3:
        prefix = struct.pack("<I", len(names))
        prefix += b"".join(tagged(ValueType.STRING, name) for name in names)
    else:
        prefix = b"".join(struct.pack("<I", ValueType.STRING.value) + name for name in names)
    ids = [encode_ids(name, value_type, entities) for name, value_type in join_keys]
    return list(map(b"".join, zip(repeat(prefix), *ids, repeat(store.project.encode()))))


def encode_ids(join_key: str, value_type: ValueType, entities: Columns) -> list[bytes]:
    if join_key not in entities:
        raise ValueError(f"Cannot build keys: the entities have no column {join_key}")
    # Feast converts IDs with int() and str() too, and refuses a null.
    ids = numpy.asarray(entities[join_key], object)
    if pandas.isna(ids).any():
        raise ValueError(f"Cannot build keys: one {join_key} is null")
    try:
        if value_type in INTEGER_IDS:
            layout = INTEGER_IDS[value_type]
            tag = value_type.value
            id_bytes = layout.size - 8
            return [layout.pack(tag, id_bytes, int(each)) for each in ids]
        if value_type == ValueType.STRING:
            return [tagged(value_type, str(each).encode()) for each in ids]
    except (struct.error, TypeError, ValueError) as error:
        raise ValueError(f"Cannot build keys: each {join_key} must be {value_type.name}") from error
    raise ValueError(f"Cannot build keys: {join_key} is not INT32, INT64 or STRING")


def tagged(value_type: ValueType, data: bytes) -> bytes:
    return struct.pack("<II", value_type.value, len(data)) + data


def as_columns(entities: Entities) -> Columns:
    if not isinstance(entities, Sequence):
        return dict(entities)
    names = entities[0].keys() if entities else ()
    if any(not row or row.keys() != names for row in entities):
        raise ValueError("Cannot build keys: all entity rows must have the same join keys")
    return {name: [row[name] for row in entities] for name in names}


def count_rows(entities: Columns) -> int:
    lengths = {len(ids) for ids in entities.values()} or {0}
    if len(lengths) != 1 or any(isinstance(ids, (str, bytes)) for ids in entities.values()):
        raise ValueError("Cannot build keys: the entities must be lists of IDs of the same length")
    return lengths.pop()


def send(
    store: FeatureStore, command: str, keys: list[bytes], options: list[str], features: list[Feature]
) -> list[Any]:
    """Uses Feast's own connection, and so its address, database, password and TLS settings."""
    client = store.provider.online_store._get_client(store.config.online_store)
    # Any node of a cluster answers for any keys.
    routing = {"target_nodes": client.get_random_node()} if isinstance(client, RedisCluster) else {}
    fields = [feature.field for feature in features]
    words = [command, len(keys), *keys, *options, "FIELDS", len(fields), *fields]
    return client.execute_command(*words, **routing)

# Loads structs, maps and nested lists, and compares the replies with pyarrow's values.
import datetime
import decimal
import os
import random

import duckdb
import numpy
import polars
import pyarrow
import pyarrow.parquet
import redis
from table_checks import CLIENT, PORT, check, get, load, run, write

RANDOM = random.Random(1)
SCALARS = {
    pyarrow.bool_(): [True, False],
    pyarrow.int8(): [-128, 5],
    pyarrow.uint32(): [2**32 - 1],
    pyarrow.int64(): [-(2**63), 7],
    pyarrow.float32(): [-0.0, 0.5],
    pyarrow.float64(): [0.1],
    pyarrow.decimal128(9, 2): [decimal.Decimal("-1.05")],
    pyarrow.date32(): [datetime.date(2027, 1, 8)],
    pyarrow.timestamp("us", "Asia/Tokyo"): [1, -5],
    pyarrow.duration("ms"): [90_000],
    pyarrow.string(): ["", "Łódź", "x" * 600],
    pyarrow.large_string(): ["a"],
    pyarrow.binary(): [b"\0\xff"],
    pyarrow.null(): [None],
}
VECTOR = pyarrow.struct([
    pyarrow.field("type", pyarrow.int8(), False),
    ("size", pyarrow.int32()),
    ("indices", pyarrow.list_(pyarrow.field("element", pyarrow.int32(), False))),
    ("values", pyarrow.list_(pyarrow.field("element", pyarrow.float64(), False))),
])


def random_field(name, depth):
    kind = random_type(depth)
    return pyarrow.field(name, kind, kind == pyarrow.null() or RANDOM.random() < 0.8)


def random_type(depth):
    if depth == 0:
        return RANDOM.choice(list(SCALARS))
    part = lambda name: random_field(name, RANDOM.randrange(depth))
    return RANDOM.choice([
        lambda: pyarrow.list_(random_field("element", depth - 1)),
        lambda: pyarrow.large_list(random_field("element", depth - 1)),
        lambda: pyarrow.struct([part(name) for name in RANDOM.sample("abc", RANDOM.randint(1, 3))]),
        lambda: pyarrow.map_(RANDOM.choice([pyarrow.string(), pyarrow.int64()]), part("value")),
    ])()


def random_value(field):
    kind = field.type
    if field.nullable and RANDOM.random() < 0.2:
        return None
    if kind in SCALARS:
        return RANDOM.choice(SCALARS[kind])
    if pyarrow.types.is_struct(kind):
        return {part.name: random_value(part) for part in kind}
    indexes = range(RANDOM.choice([0, 1, 2, 9]))
    if pyarrow.types.is_map(kind):
        return [(str(i) if kind.key_type == pyarrow.string() else i, random_value(kind.item_field)) for i in indexes]
    return [random_value(kind.value_field) for _ in indexes]


def table_of(**columns):
    return pyarrow.table({"id": range(len(next(iter(columns.values())))), **columns})


def check_random_types():
    fields = [pyarrow.field(f"c{i}", random_type(2 + i % 3)) for i in range(60)]
    table = table_of(**{it.name: pyarrow.array([random_value(it) for _ in range(320)], it.type) for it in fields})
    check(write("default", table))
    check(write("plain", table.slice(0, 60), use_dictionary=False, data_page_version="2.0", use_compliant_nested_type=False))
    assert len(get(range(320))) == 320


def check_fixed_lists():
    pair = pyarrow.list_(pyarrow.float32(), 2)
    last_items = pyarrow.array([[[1, 2], [3, None]], [], None], pyarrow.list_(pair))
    grid = pyarrow.array([[[1, 2], [3, 4]]] * 3, pyarrow.list_(pair, 2))
    words = pyarrow.array([[{"a": "x"}, None]] * 3, pyarrow.list_(pyarrow.struct({"a": pyarrow.string()}), 2))
    check(write("fixed", table_of(last_items=last_items, grid=grid, words=words)))
    assert "float32[2][]" in run("status", "t")
    assert '--latest cannot order the column "grid"' in load("fixed", "--latest", "id,grid", code=1)


def check_other_writers():
    rows = "SELECT 1 AS id, {'a': [1, NULL], 'b': {'c': 'x'}} AS s, MAP {'k': [0.5]} AS m, [[1], NULL, []] AS l"
    duckdb.sql(rows).write_parquet("duckdb")
    check("duckdb")
    polars.DataFrame({"id": [1, 2], "s": [{"a": ["x"], "b": 1.5}, None], "l": [[[0.5]], []]}).write_parquet("polars")
    reply = check("polars")
    assert polars.read_ipc_stream(reply)["s"].null_count() == 14


def check_maps():
    kind = pyarrow.struct({"n": pyarrow.list_(pyarrow.list_(pyarrow.int8())), "m": pyarrow.map_(pyarrow.int32(), pyarrow.date32())})
    load(write("readable", table_of(s=pyarrow.array([{"n": [[1, None], None], "m": [(3, 1), (4, None)]}], kind))))
    client = redis.Redis("127.0.0.1", int(PORT), protocol=3)
    expected = {b"s": {b"n": [[1, None], None], b"m": {3: b"1970-01-02", 4: None}}}
    assert client.execute_command("TABLE.GET", "t", "IDS", 0) == [expected]


def check_depth():
    def nested(depth):
        value = 1
        for level in range(depth):
            value = {"a": value} if level % 2 else [value]
        return write("deep", table_of(x=pyarrow.array([value]), y=[1]))

    check(nested(32))
    assert '"x" (nested in over 32 levels)' in load(nested(33), code=1)
    load("deep", "--columns", "y")


def check_drifted_files():
    os.mkdir("drifted")
    write("drifted/a.parquet", pyarrow.table({"id": [1], "s": [{"a": [numpy.float32(0.5)], "b": None}]}))
    write("drifted/b.parquet", pyarrow.table({"id": [2], "s": [{"c": "x", "b": [{"d": 1}], "a": [0.1]}]}))
    values = [{"a": [0.5], "b": None, "c": None}, {"a": [0.1], "b": [{"d": 1}], "c": "x"}]
    check("drifted", pyarrow.table({"id": [1, 2], "s": values}))
    night = lambda value: write("night", table_of(s=[value]))
    load(night({"a": 1, "b": [1]}))
    for value in {"a": 1}, {"b": [1], "a": 1}, {"a": 1, "b": ["x"]}:
        assert "instead of struct<a: int64, b: int64[]>" in run("load", "t", night(value), "--key", "id", code=1)
    run("load", "t", night({"a": 1, "b": [1], "c": 2}), "--key", "id")


def check_spark_vectors():
    dense = lambda *values: {"type": 1, "values": values}
    sparse = lambda size, indices, values: {"type": 0, "size": size, "indices": indices, "values": values}
    file = lambda *vectors: write("vectors", table_of(v=pyarrow.array(vectors, VECTOR), x=[0.5] * len(vectors)))
    check(file(dense(1, 2, 0.1), sparse(3, [0, 2], [4, 5]), sparse(3, [], []), None, dense()))
    nans = [numpy.nan] * 3
    expected = [[1, 2, 0.1, 0.5], [4, 0, 5, 0.5], [0, 0, 0, 0.5], [*nans, 0.5], [*nans, 0.5], [*nans, numpy.nan]]
    for format, kind in ("FP32", "<f4"), ("FP64", "<f8"):
        matrix = numpy.frombuffer(get(range(6), format)[0], kind).reshape(6, 4)
        assert numpy.array_equal(matrix, numpy.array(expected, kind), equal_nan=True), matrix
    assert "of size 2 instead of" in run("load", "t", file(*[dense(1, 2)] * 5), "--key", "id", code=1)
    assert 'the key "1" has 4 elements, but "0" has 1' in load(file(dense(1), sparse(4, [], [])))
    for wrong in sparse(2, [2], [1]), sparse(2, [-1], [1]), sparse(2, [0, 0], [1, 2]), sparse(2, [0], []):
        assert 'the key "1" has no valid vector' in load(file(dense(1, 2), wrong))
        assert "but a matrix takes only" in refusal_of([0], "FP32")
    load(file(sparse(2**31 - 1, [5], [1])))
    assert "TOOLARGE" in refusal_of([0], "FP32")


def refusal_of(ids, *options):
    try:
        get(ids, *options)
    except redis.ResponseError as error:
        return str(error)
    raise AssertionError("the reply was not refused")


def check_large_replies():
    """Each row is small, but a null takes the room of all its fields in Arrow, and a map repeats the names."""
    wide = pyarrow.struct({f"f{i}": pyarrow.decimal256(60, 0) for i in range(200)})
    named = pyarrow.struct({"n" * 100_000: pyarrow.int8()})
    columns = {"wide": pyarrow.array([[None] * 5000], pyarrow.list_(wide)), "named": pyarrow.array([[{}] * 50_000], pyarrow.list_(named))}
    load(write("large", table_of(**columns)))
    assert "TOOLARGE" in refusal_of([0] * 100, "COLUMNS", 1, "wide", "ARROW")
    assert "TOOLARGE" in refusal_of([0], "COLUMNS", 1, "named")
    assert "more nested fields than a table" in refusal_of([0], "COLUMNS", 100, *["wide"] * 100, "ARROW")
    assert len(get([0], "COLUMNS", 1, "wide")[0]) > 0


def check_empty_lists():
    file = lambda *vectors: write("lists", table_of(v=pyarrow.array(vectors, pyarrow.list_(pyarrow.float32()))))
    check(file([], [1, 2], None))
    assert str(numpy.frombuffer(get([0, 1, 2], "FP32")[0], "<f4").tolist()) == "[nan, nan, 1.0, 2.0, nan, nan]"
    assert 'a matrix cannot take "v": the key "3" has 1 element, but "1" has 2' in load(file([], [1, 2], [3, 4], [5]))


for name, each in list(globals().items()):
    if name.startswith("check_"):
        each()
print("ok")

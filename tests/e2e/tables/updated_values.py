# Updates columns of all types, and compares the table with a whole load of the same rows.
import datetime
import decimal
import uuid

import pyarrow
from table_checks import CLIENT, arrow_of, get, load, run, write
from typed_columns import RANDOM

FLOATS = pyarrow.list_(pyarrow.float32())
REQUIRED = pyarrow.struct([
    pyarrow.field("n", pyarrow.int8(), False),
    ("all", pyarrow.list_(pyarrow.field("element", pyarrow.int32(), False))),
])
OPTIONAL = pyarrow.struct([("all", pyarrow.list_(pyarrow.int64())), ("n", pyarrow.float64())])
NOON = datetime.datetime(2027, 1, 8, 12)
MIDNIGHT = datetime.datetime(2027, 1, 8)
ID = uuid.UUID(int=0xABC)
REFUSED = object()
# The table's type, the update's type and value, and the stored value.
CONVERSIONS = [
    ("int8", "int64", -128, -128),
    ("int8", "int64", 128, REFUSED),
    ("uint64", "float64", 2.0**53 - 1, 2**53 - 1),
    ("int64", "float64", -(2.0**53), REFUSED),
    ("int64", "float32", 2.0**24, REFUSED),
    ("uint32", "float64", -1.0, REFUSED),
    ("int64", "float64", 1.5, REFUSED),
    ("int64", "float32", float("nan"), REFUSED),
    ("int64", "bool", True, REFUSED),
    ("float32", "float64", 0.25, 0.25),
    ("float32", "float64", 1e300, REFUSED),
    ("float16", "float32", 2049, REFUSED),
    ("float32", "int64", 2**24 + 1, REFUSED),
    ("float64", pyarrow.decimal128(9, 0), decimal.Decimal(7), 7.0),
    ("float64", pyarrow.decimal128(9, 2), decimal.Decimal("0.10"), REFUSED),
    (pyarrow.decimal128(4, 2), pyarrow.decimal128(9, 3), decimal.Decimal("-99.990"), decimal.Decimal("-99.99")),
    (pyarrow.decimal128(4, 2), pyarrow.decimal128(9, 3), decimal.Decimal("0.001"), REFUSED),
    (pyarrow.decimal128(4, 2), pyarrow.decimal128(9, 2), decimal.Decimal("100.00"), REFUSED),
    (pyarrow.decimal128(4, 2), "int32", -100, REFUSED),
    ("timestamp[ms]", "timestamp[ns]", NOON, NOON),
    ("timestamp[ms]", "timestamp[ns]", 1, REFUSED),
    (pyarrow.timestamp("us", "UTC"), "timestamp[us]", NOON, REFUSED),
    (pyarrow.timestamp("us", "UTC"), pyarrow.timestamp("ms", "Asia/Tokyo"), 0, datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)),
    ("date32", "timestamp[us]", MIDNIGHT, MIDNIGHT.date()),
    ("date32", "timestamp[us]", NOON, REFUSED),
    ("date64", "timestamp[ms]", NOON, REFUSED),
    ("binary", "string", "é", "é".encode()),
    ("string", "binary", b"\xff", REFUSED),
    ("null", "int64", 1, REFUSED),
    ("int64", "string", None, None),
    (pyarrow.uuid(), "string", str(ID).upper(), str(ID)),
    (pyarrow.uuid(), "string", "abc", REFUSED),
    (FLOATS, pyarrow.list_(pyarrow.float64()), [0.5, None], [0.5, None]),
    (FLOATS, pyarrow.list_(pyarrow.float64()), [0.1], REFUSED),
    (FLOATS, "float32", 1, REFUSED),
    (REQUIRED, OPTIONAL, {"n": 1, "all": [2]}, {"n": 1, "all": [2]}),
    (REQUIRED, OPTIONAL, {"n": None, "all": [2]}, REFUSED),
    (REQUIRED, OPTIONAL, {"n": 1, "all": [None]}, REFUSED),
    (REQUIRED, pyarrow.struct([("n", pyarrow.int8())]), {"n": 1}, REFUSED),
    (REQUIRED, pyarrow.struct([("n", pyarrow.int8()), ("other", pyarrow.int8())]), {"n": 1}, REFUSED),
]
VALUES = {
    pyarrow.bool_(): [True, False],
    pyarrow.int16(): [-5, 300],
    pyarrow.float32(): [-0.0, float("nan")],
    pyarrow.float64(): [0.1],
    pyarrow.decimal256(50, 2): [decimal.Decimal("-1.05")],
    pyarrow.string(): ["", "Łódź", "x" * 600],
    pyarrow.null(): [None],
    pyarrow.list_(pyarrow.float32(), 2): [[1, 2], [3, None]],
    pyarrow.list_(pyarrow.float64()): [[], [0.5]],
    pyarrow.map_(pyarrow.string(), pyarrow.int64()): [[], [("a", 1)]],
    REQUIRED: [{"n": 1, "all": [2, 3]}],
}


def check_conversions():
    def columns(cases, kind, values):
        return {f"c{i}": pyarrow.array([values(case)], kind(case)) for i, case in cases}

    cases = list(enumerate(CONVERSIONS))
    load(write("served", pyarrow.table({"id": [1], **columns(cases, lambda it: it[0], lambda it: None)})))
    changes = write("changes", pyarrow.table({"id": [1], **columns(cases, lambda it: it[1], lambda it: it[2])}))
    kept = {f"c{i}": case[3] for i, case in cases if case[3] is not REFUSED}
    for i, case in cases:
        if case[3] is REFUSED:
            assert f'column "c{i}"' in run("update", "t", changes, "--columns", f"c{i}", "--force", code=1), case
    schema = arrow_of(get([1], "ARROW")).schema
    run("update", "t", changes, "--columns", ",".join(kept))
    found = arrow_of(get([1], "ARROW"))
    assert found.schema == schema
    assert found.select(list(kept)).to_pylist() == [kept], found


def facts_of(name):
    info = CLIENT.execute_command("TABLE.INFO", name)
    info = info if isinstance(info, dict) else dict(zip(info[::2], info[1::2]))
    version = info[b"versions"][-1]
    version = version if isinstance(version, dict) else dict(zip(version[::2], version[1::2]))
    return version[b"rows"], version[b"columns"]


def check_random_updates():
    kinds = {f"c{i}": kind for i, kind in enumerate(VALUES)}

    def random_rows(ids, names):
        choices = {name: [*VALUES[kinds[name]], None] for name in names}
        return {i: {name: it[RANDOM.integers(len(it))] for name, it in choices.items()} for i in ids}

    def file_of(path, rows, names):
        columns = {name: pyarrow.array([row.get(name) for row in rows.values()], kinds[name]) for name in names}
        return write(path, pyarrow.table({**columns, "id": list(rows)}))

    rows = random_rows(range(300), kinds)
    load(file_of("all", rows, kinds))
    for count in [1, 3, 6, len(kinds)]:
        names = RANDOM.permutation(list(kinds))[:count].tolist()
        changes = random_rows(RANDOM.permutation(400)[:100].tolist(), names)
        run("update", "t", file_of("changes", changes, names))
        rows |= {i: rows.get(i, {}) | change for i, change in changes.items()}
        run("verify", "t", file_of("all", rows, kinds))
        run("load", "whole", "all", "--key", "id", "--force")
        assert facts_of("t") == facts_of("whole")


def check_embeddings():
    def vectors(path, ids, *values):
        return write(path, pyarrow.table({"id": ids, "v": pyarrow.array(values, FLOATS)}))

    load(vectors("all", [1, 2], [1, 2], [3, 4]))
    short = vectors("short", [2], [5])
    assert "--allow types" in run("update", "t", short, code=1)
    assert 'a matrix cannot take "v"' in run("update", "t", short, "--allow", "types")
    run("update", "t", vectors("fixed", [2], [5, 6]))
    assert get([1, 2], "FP32")[0] == pyarrow.array([1, 2, 5, 6], "float32").buffers()[1].to_pybytes()
    blank = vectors("blank", [1, 2], [float("nan")] * 2, None)
    assert "no values but NaN" in run("update", "t", blank, code=1)
    assert "float32[2], 2 nulls" in run("update", "t", vectors("nulls", [1, 2], None, None), "--force")


def check_keys():
    def rows(path, day, key, value):
        return write(path, pyarrow.table({"day": [day], "id": key, "bytes": [b"\0"], "v": [value]}))

    load(rows("all", MIDNIGHT.date(), pyarrow.array([ID.bytes], pyarrow.uuid()), 1), key="id,day,bytes")
    assert "0 rows added, 1 changed" in run("update", "t", rows("changes", MIDNIGHT, [str(ID).upper()], 2))


check_conversions()
check_random_updates()
check_embeddings()
check_keys()
print("ok")

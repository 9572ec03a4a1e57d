# Loads files of pyarrow, pandas, Polars and DuckDB as versioned tables, and compares the replies with the files.
import datetime
import decimal
import os

import duckdb
import numpy
import pandas
import polars
import pyarrow
import pyarrow.parquet
from table_checks import CLIENT, arrow_of, check, get, load, run, write
from typed_columns import RANDOM, ROWS, TABLE, column, decimals

# These NaNs have the bits with which a page marks a null.
MARKS = numpy.uint32([0x7FC00001]).view("f4"), numpy.uint64([0x7FF8000100000000]).view("f8")
MORE_COLUMNS = {
    "i16": column(pyarrow.int16(), -(2**15), 2**15 - 1),
    "u8": column(pyarrow.uint8(), 0, 255),
    "u16": column(pyarrow.uint16(), 0, 2**16 - 1),
    "tie": column(pyarrow.int64(), 2**60 + 2**36 + 1, -(2**60) - 2**36 - 1),
    "mark32": pyarrow.array(MARKS[0].repeat(ROWS)),
    "mark64": pyarrow.array(MARKS[1].repeat(ROWS)),
    "vast": decimals(pyarrow.decimal256(60, 5), "-" + "9" * 55 + ".12345", "0.00001"),
    "clock": column(pyarrow.time32("ms"), 0, 86_399_999),
    "clock_ns": column(pyarrow.time64("ns"), 1, 86_399_999_999_999),
    "long_text": column(pyarrow.large_string(), "", "a\0b"),
    "long_raw": column(pyarrow.large_binary(), b"\0"),
    "ints": column(pyarrow.list_(pyarrow.int16()), [], [1, None, -3], list(range(900))),
    "flags": column(pyarrow.list_(pyarrow.bool_()), [True, None, False] * 7, [False]),
    "tags": column(pyarrow.list_(pyarrow.string()), ["a", None, "", "Łódź"], []),
    "times": column(pyarrow.list_(pyarrow.timestamp("us", "Europe/Rome")), [1, None], [-5]),
    "gaps": column(pyarrow.list_(pyarrow.duration("ms")), [90_000]),
    "prices": column(pyarrow.list_(pyarrow.decimal128(9, 2)), [decimal.Decimal("-1.05"), None]),
    "halves": column(pyarrow.list_(pyarrow.float16()), numpy.float16([0.1, -2])),
    "voids": column(pyarrow.list_(pyarrow.null()), [], [None, None]),
    "pair": column(pyarrow.list_(pyarrow.float32()), [0.5, None], [1.5, -2]),
}
ALL = pyarrow.table({name: TABLE[name] for name in TABLE.column_names} | MORE_COLUMNS)


def check_pyarrow():
    check(write("default", ALL))
    check(write("plain", ALL, use_dictionary=False, data_page_version="2.0", store_decimal_as_integer=True))
    check(write("spark", ALL.select(["id", "us", "ns", "tags"]), use_deprecated_int96_timestamps=True, store_schema=False))


def check_readers():
    table = ALL.drop_columns(["f16", "halves", "vast", "gap_s", "gap_ns"])
    reply = check(write("common", table))
    expected = arrow_of(reply)
    assert polars.read_ipc_stream(reply).equals(polars.from_arrow(expected))
    stream = pyarrow.ipc.open_stream(reply)
    assert duckdb.sql("SELECT count(text), sum(_status) FROM stream").fetchall() == [(7 * (ROWS - table["text"].null_count), 7 * ROWS)]


def check_matrices():
    load("default")
    ids = [*ALL["id"].to_pylist(), -1]
    for format, kind in ("FP32", "<f4"), ("FP64", "<f8"):
        for name in "f16", "f32", "f64", "dense", "i8", "u8", "i64", "u64", "tie", "flag", "price", "nothing", "pair", "rounded":
            width = {"pair": 2, "rounded": 3}.get(name, 1)
            cells = [value if isinstance(value, list) else [value] * width for value in [*ALL[name].to_pylist(), None]]
            with numpy.errstate(over="ignore"):
                expected = [[numpy.array(numpy.nan if it is None else it).astype(kind) for it in cell] for cell in cells]
            matrix, statuses, version = get(ids, "COLUMNS", 1, name, format)
            assert numpy.array_equal(numpy.frombuffer(matrix, kind).reshape(-1, width), expected, equal_nan=True), (format, name)
            assert (list(statuses), version) == ([1] * ROWS + [0], 1)


def check_other_writers():
    table = ALL.drop_columns(["f16", "halves", "vast", "voids", "nothing", "gap", "gap_s", "gap_ns", "gaps"])
    polars.from_arrow(table).write_parquet("polars")
    check("polars")
    duckdb.from_arrow(table).write_parquet("duckdb")
    check("duckdb")
    frame = pandas.DataFrame({"city": pandas.Categorical(["Ulm", None]), "count": pandas.array([None, 3], "Int8")})
    frame.assign(seen=pandas.to_datetime(["2026-03-01", None]).tz_localize("UTC")).rename_axis("id").to_parquet("pandas", index=True)
    check("pandas")


def check_folders():
    parts = {
        "day": [datetime.date(2026, 3, 1), None],
        "at": pyarrow.array([1_500_000, -1], pyarrow.timestamp("us")),
        "rate": pyarrow.array([0.1, None], pyarrow.float32()),
        "flag": [True, False],
    }
    table = pyarrow.table({"id": [1, 2], "x": [0.5, None], **parts})
    table.to_pandas().to_parquet("typed", partition_cols=list(parts))
    check("typed", table)
    os.mkdir("drifted")
    first = {"id": pyarrow.array([1], "int32"), "n": [2**53], "f": numpy.float32([0.1]), "t": pyarrow.array([1], pyarrow.timestamp("ms"))}
    write("drifted/a.parquet", pyarrow.table(first))
    write("drifted/b.parquet", pyarrow.table({"id": [2], "n": [0.5], "f": [0.1], "t": pyarrow.array([1], pyarrow.timestamp("ns")), "s": ["x"]}))
    times = pyarrow.array([10**6, 1], pyarrow.timestamp("ns"))
    check("drifted", pyarrow.table({"id": [1, 2], "n": [2.0**53, 0.5], "f": [float(first["f"][0]), 0.1], "t": times, "s": [None, "x"]}))
    write("drifted/a.parquet", pyarrow.table(first | {"n": [2**53 + 1]}))
    assert "the value 9007199254740993 does not fit float64" in load("drifted", code=1)
    write("drifted/a.parquet", pyarrow.table(first | {"s": [1]}))
    assert 'the column "s" has the type int64 in' in load("drifted", code=1)


def check_keys():
    for kind in "int8", "uint8", "int16", "uint16", "int32", "uint32", "int64", "uint64":
        limits = numpy.iinfo(kind)
        ids = numpy.array([limits.min, limits.max], kind)
        load(write("keys", pyarrow.table({"id": ids, "x": [1, 2]})))
        packed = ids.astype("<u8" if kind == "uint64" else "<i8").tobytes()
        for words in ("IDS", limits.min, limits.max), ("PACKED", 2, packed):
            found = arrow_of(CLIENT.execute_command("TABLE.GET", "t", "COLUMNS", 2, "id", "x", "ARROW", *words))
            assert found.drop_columns("_status").equals(pyarrow.table({"id": ids, "x": [1, 2]})), kind


def check_refusals():
    frame = pandas.DataFrame({"id": [1], "n": [2], "month": pandas.Period("2026-03"), "week": pandas.Period("2026-03-02", "W")})
    frame.to_parquet("periods")
    error = load("periods", code=1)
    assert all(f'"{name}" (' in error for name in frame.columns[2:]) and CLIENT.dbsize() == 0, error
    load("periods", "--columns", "n")
    polars.DataFrame({"id": [1], "wide": polars.Series([1], dtype=polars.Int128)}).write_parquet("int128")
    check("int128", pyarrow.table({"id": [1], "wide": pyarrow.array([1], pyarrow.decimal256(39, 0))}))


def check_doubts():
    def file(zone="Asia/Tokyo", unit="us", width=32, vectors=([None, 2], [3, 4])):
        times = pyarrow.array([1, 2], pyarrow.timestamp(unit, zone))
        embeddings = pyarrow.array(vectors, pyarrow.list_(pyarrow.float32()))
        return write("night", pyarrow.table({"id": [1, 2], "at": times, "n": numpy.array([1, 2], f"int{width}"), "v": embeddings}))

    load(file())
    doubts = {
        "timestamp[us, UTC] instead of": {"zone": "UTC"},
        "timestamp[us] instead of": {"zone": None},
        "timestamp[ms, Asia/Tokyo] instead of": {"unit": "ms"},
        "int16 instead of int32": {"width": 16},
        "float32[3] instead of float32[2]": {"vectors": [[1, 2, 3], None]},
        'float32[] instead of float32[2] (the key "2" has 1 element': {"vectors": [[1, 2], [3]]},
        "has no values but NaN and nulls": {"vectors": [[None, numpy.nan], None]},
    }
    for doubt, change in doubts.items():
        assert doubt in run("load", "t", file(**change), "--key", "id", code=1), doubt
    run("load", "t", file(unit="ns", width=64), "--key", "id")


for each in (check_doubts, check_pyarrow, check_matrices, check_readers, check_other_writers, check_folders, check_keys, check_refusals):
    each()
print("ok")

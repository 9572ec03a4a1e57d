# Writes tables with pyarrow, pandas, Polars and DuckDB, imports them, and compares each cell with pyarrow's.
# The arguments are the server's port, an empty folder, and the command that runs mayfly.
import datetime
import decimal
import math
import os
import subprocess
import sys
import uuid

import duckdb
import numpy
import pandas
import polars
import pyarrow
import pyarrow.parquet
import redis
from typed_columns import ROWS, TABLE, column

PORT, FOLDER, *MAYFLY = sys.argv[1:]
CLIENT = redis.Redis("127.0.0.1", int(PORT))
UNIT_DIGITS = {"s": 0, "ms": 3, "us": 6, "ns": 9}
decimal.getcontext().prec = 80
os.chdir(FOLDER)


def expected_cells(values):
    kind = values.type
    if pyarrow.types.is_timestamp(kind) or pyarrow.types.is_duration(kind):
        ticks = values.cast(pyarrow.int64()).to_pylist()
        digits = UNIT_DIGITS[kind.unit]
        return [None if tick is None else cell_of(decimal.Decimal(tick).scaleb(-digits).normalize()) for tick in ticks]
    if pyarrow.types.is_floating(kind):
        return [math.nan if value is None else float(value) for value in values.to_pylist()]
    return [cell_of(value) for value in values.to_pylist()]


def cell_of(value):
    if value is None or isinstance(value, bytes):
        return value
    if isinstance(value, list):
        return numpy.array(value, "<f4").tobytes()
    if isinstance(value, decimal.Decimal):
        return format(value, "f").encode()
    if isinstance(value, datetime.date):
        return str((value - datetime.date(1970, 1, 1)).days * 86400).encode()
    return str(int(value) if isinstance(value, bool) else value).encode()


def run_import(path, *flags, code=0):
    result = subprocess.run([*MAYFLY, "import", path, "--key", "row:{id}", "-p", PORT, *flags], capture_output=True, text=True)
    assert result.returncode == code, (path, result)
    return result.stdout + result.stderr


def check(path, table=None):
    table = pyarrow.parquet.read_table(path) if table is None else table
    CLIENT.flushall()
    summary = run_import(path)
    keys = [f"row:{id}" for id in table["id"].to_pylist()]
    assert CLIENT.dbsize() == len(keys), path
    assert {name.decode() for name in CLIENT.hkeys(keys[0])} <= set(table.column_names) - {"id"}, path
    for name in set(table.column_names) - {"id"}:
        expected = expected_cells(table[name])
        if pyarrow.types.is_floating(table[name].type):
            format, dtype = ("FP64", "<f8") if table[name].type == pyarrow.float64() else ("FP32", "<f4")
            matrix, _ = CLIENT.execute_command("HMATRIX", len(keys), *keys, format, "TEXT", "FIELDS", 1, name)
            assert list(map(repr, numpy.frombuffer(matrix, dtype).tolist())) == list(map(repr, expected)), (path, name)
        else:
            assert CLIENT.execute_command("HROWS", len(keys), *keys, "FIELDS", 1, name) == expected, (path, name)
    return summary


def check_written(name, **options):
    pyarrow.parquet.write_table(TABLE, name, data_page_size=2000, write_batch_size=50, row_group_size=300, **options)
    return check(name, TABLE)


def check_pyarrow():
    summary = check_written("default")
    assert "float64[], rounded to float32" in summary and summary.count("rounded to") == 1, summary
    assert f"{ROWS} of {ROWS} rows equal" in run_import("default", "--verify")
    for codec in ("gzip", "brotli", "lz4"):
        check_written(codec, compression=codec, use_dictionary=False)
    check_written("zstd", compression="zstd", data_page_version="2.0", store_decimal_as_integer=True)
    check_written("spark", use_deprecated_int96_timestamps=True, use_compliant_nested_type=False)
    encodings = {"i32": "DELTA_BINARY_PACKED", "i64": "DELTA_BINARY_PACKED", "f32": "BYTE_STREAM_SPLIT", "text": "DELTA_BYTE_ARRAY", "flag": "RLE"}
    check_written("encoded", use_dictionary=False, column_encoding=encodings)


def check_damage():
    table = pyarrow.table({"id": range(ROWS), "note": [f"note {row}" for row in range(ROWS)]})
    pyarrow.parquet.write_table(table, "summed", compression="none", write_page_checksum=True)
    check("summed")
    with open("summed", "rb") as source, open("damaged", "wb") as damaged:
        damaged.write(source.read().replace(b"note 500", b"note 400"))
    error = run_import("damaged", code=1)
    assert 'column "note"' in error and "wrong checksum. At least 0 of 700 rows" in error, error


def check_refusals():
    CLIENT.flushall()
    frame = pandas.DataFrame({"id": [1], "n": [2], "ints": [[1]], "record": [{"a": 0.5}], "grid": [[[0.5]]]})
    frame = frame.assign(points=[[{"a": 0.5}]], clock=datetime.time(1), month=pandas.Period("2026-03"))
    frame.to_parquet("nested")
    error = run_import("nested", code=1)
    assert all(f'"{name}" (' in error for name in frame.columns[2:]) and CLIENT.dbsize() == 0, error
    assert '"month" (pandas.period)' in error, error
    run_import("nested", "--columns", "n")
    assert CLIENT.hgetall("row:1") == {b"n": b"2"}
    pyarrow.parquet.write_table(pyarrow.table([[1], [2], [3]], ["id", "n", "n"]), "twice")
    assert 'several columns named "n"' in run_import("twice", code=1)


def check_pandas():
    table = pyarrow.table({"id": range(4000, 1, -2), "count": pyarrow.array([1, None] * 1000), "x": [0.1] * 2000})
    frame = table.to_pandas(types_mapper={pyarrow.int64(): pandas.Int64Dtype()}.get)
    frame.drop(columns="id").set_index(pandas.RangeIndex(4000, 1, -2, name="id")).to_parquet("range")
    check("range", table)
    frame.sample(frac=1, random_state=1).to_parquet("shuffled")
    check("shuffled", table)
    frame.iloc[:0].to_parquet("empty")
    assert "0 rows stored" in run_import("empty")


def check_writer_types():
    wide = polars.Series([-(2**127), 2**64 + 1, None], dtype=polars.Int128)
    unsigned = polars.Series([2**128 - 1, 0, None], dtype=polars.UInt128)
    frame = polars.DataFrame({"id": [1, 2, 3], "x": 0.5, "wide": wide, "unsigned": unsigned})
    frame.write_parquet("int128")
    check("int128", frame.cast({"wide": polars.String, "unsigned": polars.String}).to_arrow())
    events = pandas.DataFrame({"id": [1, 1, 2], "shop": ["NaN", None, "b"], "spend": [1.0, 2.0, 3.0]})
    pivot = events.pivot(index="id", columns="shop", values="spend")
    pivot.attrs["bounds"] = [-math.inf, math.inf]
    pivot.to_parquet("pivot")
    check("pivot")


def check_typed_partitions():
    """pandas' metadata has the types that the folders' names lack."""
    parts = {
        "day_text": ["2026-03-01", None],
        "flag_text": ["true", "false"],
        "day_category": pandas.Categorical(["2026-03-01", None]),
        "null_text": ["_NULL_", "NULL"],
        "day": [datetime.date(2026, 3, 1), None],
        "at": pandas.to_datetime(["2026-03-01 01:02:03.5", None]).tz_localize("Asia/Tokyo"),
        "gap": pandas.to_timedelta(["90.5s", None]),
        "rate": numpy.float32([0.1, numpy.nan]),
        "tiny": [decimal.Decimal("0.00000010"), None],
        "flag": [True, False],
        "count": pandas.array([-3, None], "Int64"),
    }
    frame = pandas.DataFrame({"id": [1, 2], "x": 0.5, **parts})
    frame.to_parquet("typed", partition_cols=list(parts))
    check("typed", pyarrow.Table.from_pandas(frame))


def check_folders():
    table = TABLE.select(["id", "f32", "i64", "huge", "ms", "text", "vector", "flag", "day"])
    table = table.append_column("shop", column(pyarrow.string(), "a b/c", "é=%20", "NULL"))
    parts = ["shop", "flag", "day"]
    pyarrow.parquet.write_to_dataset(table, "by_pyarrow", partition_cols=parts)
    polars.from_arrow(table).write_parquet("by_polars", partition_by=parts)
    duckdb.from_arrow(table).write_parquet("by_duckdb", partition_by=parts)
    for writer in ("pyarrow", "polars", "duckdb"):
        check(f"by_{writer}", table)
    polars.from_arrow(TABLE.drop_columns("f16")).write_parquet("polars")
    check("polars")
    duckdb.sql(f"COPY (SELECT 1 AS id, '{uuid.UUID(int=2**127 + 5)}'::UUID AS u, '[1]'::JSON AS j) TO 'duckdb' (FORMAT parquet)")
    check("duckdb")


for each in (check_pyarrow, check_damage, check_refusals, check_pandas, check_writer_types, check_typed_partitions, check_folders):
    each()
print("ok")

# Loads a file as the table "t", and compares the replies with pyarrow's values.
# A script's arguments are the server's port, an empty folder, and the command that runs mayfly.
import os
import subprocess
import sys

import numpy
import pyarrow
import pyarrow.parquet
import redis
from typed_columns import RANDOM

PORT, FOLDER, *MAYFLY = sys.argv[1:]
CLIENT = redis.Redis("127.0.0.1", int(PORT))
os.chdir(FOLDER)


def run(*words, code=0, tool="table"):
    result = subprocess.run([*MAYFLY, tool, *words, "-p", PORT], capture_output=True, text=True)
    assert result.returncode == code, (words, result.stdout + result.stderr)
    return result.stdout + result.stderr


def load(path, *flags, key="id", code=0):
    CLIENT.flushall()
    return run("load", "t", path, "--key", key, *flags, code=code)


def get(ids, *options):
    return CLIENT.execute_command("TABLE.GET", "t", *options, "PACKED", len(ids), numpy.asarray(ids, "<i8").tobytes())


def arrow_of(reply):
    table = pyarrow.ipc.open_stream(reply).read_all()
    table.validate(full=True)
    return table


def texts_of(values):
    """Unlike a comparison of values, this tells -0.0 from 0.0, and takes a NaN for equal to another."""
    if pyarrow.types.is_temporal(values.type):
        values = values.cast(pyarrow.int32() if values.type.bit_width == 32 else pyarrow.int64())
    return list(map(repr, values.to_pylist()))


def check(path, expected=None):
    """Reads each row twice and an unknown ID, in enough rows for several batches."""
    expected = pyarrow.parquet.read_table(path) if expected is None else expected
    load(path)
    rows = [*RANDOM.permutation(len(expected)), None] * 7
    known = expected["id"].to_pylist()
    reply = get([-1 if row is None else known[row] for row in rows], "ARROW")
    found = arrow_of(reply)
    assert found.schema.metadata == {b"mayfly.version": b"1"}
    assert found.column_names == [name for name in expected.column_names if name != "id"] + ["_status"], path
    assert found["_status"].type == pyarrow.uint8() and found["_status"].to_pylist() == [int(row is not None) for row in rows]
    for name in found.column_names[:-1]:
        values = expected[name]
        if pyarrow.types.is_dictionary(values.type):
            # pyarrow reads a category of large strings as one of strings.
            values = values.cast(pyarrow.large_string() if path in ("polars", "pandas") else values.type.value_type)
        if pyarrow.types.is_fixed_size_binary(values.type):
            values = values.cast(pyarrow.binary())
        assert found[name].type == values.type, (path, name, found[name].type, values.type)
        assert texts_of(found[name]) == texts_of(values.take(rows)), (path, name)
    assert f"{len(expected)} of {len(expected)} row" in run("verify", "t", path)
    return reply


def write(name, table, **options):
    pyarrow.parquet.write_table(table, name, data_page_size=2000, write_batch_size=50, row_group_size=300, **options)
    return name

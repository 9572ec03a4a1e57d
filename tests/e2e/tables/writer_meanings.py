# Loads times, intervals and mixed types with both loaders, and checks that they keep their writer's meaning.
import datetime
import decimal
import json
import os

import duckdb
import pyarrow
import pyarrow.parquet
from table_checks import CLIENT, arrow_of, check, get, load, run, write

VERSION = "org.apache.spark.version"
IN_UTC = {"org.apache.spark.timeZone": "UTC"}
DAY_US = 86_400 * 10**6
JULIAN_YEAR_1 = -719_164


def spark_file(values, kind="timestamp", footer={}, int96=True):
    """Writes the column x as Spark does: without Arrow's schema, and with its own."""
    table = pyarrow.table({"id": range(len(values)), "x": values})
    schema = json.dumps({"type": "struct", "fields": [{"name": "id", "type": "long"}, {"name": "x", "type": kind}]})
    with pyarrow.parquet.ParquetWriter("spark", table.schema, use_deprecated_int96_timestamps=int96, store_schema=False) as writer:
        writer.write_table(table)
        writer.add_key_value_metadata({"org.apache.spark.sql.parquet.row.metadata": schema, VERSION: "4.0.0", **footer})
    return "spark"


def times(*ticks):
    return pyarrow.array(ticks, pyarrow.timestamp("us", "UTC"))


def served(*ids):
    return [row[b"x"] if isinstance(row, dict) else row[1] for row in get(ids)]


def served_type():
    return str(arrow_of(get([], "ARROW"))["x"].type)


def imported(path, *ids, code=0):
    CLIENT.flushall()
    text = run(path, "--key", "r:{id}", tool="import", code=code)
    return [CLIENT.hget(f"r:{id}", "x") for id in ids] if code == 0 else text


def check_spark_timestamps():
    values = times(1_772_366_400_123_456, 253_402_214_400_000_000, -1, None)
    check(spark_file(values), pyarrow.table({"id": range(4), "x": values}))
    assert imported("spark", 0, 1, 2) == [b"1772366400.123456", b"253402214400", b"-0.000001"]
    nested = pyarrow.array([{"at": [253_402_214_400_000_000]}], pyarrow.struct({"at": pyarrow.list_(values.type)}))
    kind = {"type": "struct", "fields": [{"name": "at", "type": {"type": "array", "elementType": "timestamp"}}]}
    check(spark_file(nested, kind), pyarrow.table({"id": [0], "x": nested}))
    # Without a writer's schema, the unit is nanoseconds, which end in 2262. A hash has no such limit.
    write("hive", pyarrow.table({"id": range(4), "x": values}), use_deprecated_int96_timestamps=True, store_schema=False)
    assert "the value 9999-12-31T00:00:00 does not fit timestamp[ns]" in load("hive", code=1)
    assert imported("hive", 1) == [b"253402214400"]


def check_served_types():
    former = pyarrow.array([1000], pyarrow.timestamp("ns"))
    array = {"type": "array", "elementType": "timestamp"}
    as_list = lambda values: pyarrow.ListArray.from_arrays([0, 1], values)
    for wrap, kind in (lambda values: values, "timestamp"), (as_list, array):
        load(write("former", pyarrow.table({"id": [0], "x": wrap(former)})))
        before = served_type()
        run("load", "t", spark_file(wrap(times(2)), kind), "--key", "id")
        assert served_type() == before and "00:00:00.000002000'" in str(served(0))
        run("verify", "t", "spark")
        run("load", "t", "spark", "--key", "id", "--no-switch", "--allow", "types")
        assert "timestamp[us, UTC]" in run("status", "t")
        spark_file(wrap(times(253_402_214_400_000_000)), kind)
        assert "instead of timestamp[ns]" in run("load", "t", "spark", "--key", "id", code=1)
        run("load", "t", "spark", "--key", "id", "--force")
        assert "timestamp[us, tz=UTC]" in served_type()


def check_legacy_calendar():
    # The Julian days 0001-01-01, 1000-01-01, 1500-02-28, 1500-02-29 and 1582-10-04, and the next day.
    days = pyarrow.array([JULIAN_YEAR_1, -354_280, -171_597, -171_596, -141_428, -141_427], pyarrow.date32())
    expected = [b"0001-01-01", b"1000-01-01", b"1500-02-28", b"1500-03-01", b"1582-10-04", b"1582-10-15"]
    for footer in {VERSION: "2.4.8"}, {"org.apache.spark.legacyDateTime": ""}:
        load(spark_file(days, "date", footer))
        assert served(*range(6)) == expected, served(*range(6))
    assert imported("spark", 0) == [b"-62135596800"]
    load(spark_file(days, "date", {VERSION: "3.0.0"}))
    assert served(0) == [b"0000-12-30"]
    ancient = times(JULIAN_YEAR_1 * DAY_US + 1, 0)
    for footer, int96 in ({VERSION: "3.0.3"}, True), ({"org.apache.spark.legacyINT96": ""}, True), ({VERSION: "2.4.8"}, False):
        load(spark_file(ancient, footer=footer | IN_UTC, int96=int96))
        assert served(0, 1) == [b"0001-01-01T00:00:00.000001Z", b"1970-01-01T00:00:00Z"]
        assert "before 1582 in Spark's legacy calendar" in load(spark_file(ancient, footer=footer, int96=int96), code=1)
        load(spark_file(times(-DAY_US), footer=footer, int96=int96))


def check_intervals():
    array = lambda element: {"type": "array", "elementType": element}
    lists = pyarrow.array([[90_500_000, None]])
    expected = pyarrow.table({"id": [0], "x": lists.cast(pyarrow.list_(pyarrow.duration("us")))})
    check(spark_file(lists, array("interval day to second")), expected)
    assert '"x" (interval year to month)' in load(spark_file(lists, array("interval year to month")), code=1)
    duckdb.sql("SELECT 0 AS id, INTERVAL '40 days 1.5 seconds' AS x").write_parquet("days")
    check("days", pyarrow.table({"id": [0], "x": pyarrow.array([40 * 86_400_000 + 1500], pyarrow.duration("ms"))}))
    assert imported("days", 0) == [b"3456001.5"]
    duckdb.sql("SELECT 0 AS id, INTERVAL '1 month' AS x").write_parquet("months")
    assert "an interval has months" in load("months", code=1)


def check_geometries():
    point = duckdb.sql("SELECT 0 AS id, 'POINT (1 2)'::GEOMETRY AS x")
    for version in "V1", "V2":
        duckdb.sql(f"COPY point TO 'geometry' (FORMAT parquet, GEOPARQUET_VERSION '{version}')")
        load("geometry")
        expected = [duckdb.sql("SELECT ST_AsWKB(x) FROM point").fetchall()[0][0]]
        assert served(0) == expected and imported("geometry", 0) == expected


def check_mixed_files():
    """Both loaders take the same folders, and a hash has each file's own text."""
    cases = [
        ([7], [decimal.Decimal("1.50")], "decimal128(21, 2)", [b"7", b"1.50"]),
        ([-1], pyarrow.array([2**64 - 1], "uint64"), "decimal128(20, 0)", [b"-1", b"18446744073709551615"]),
        ([datetime.date(1970, 1, 2)], pyarrow.array([1500], pyarrow.timestamp("ms")), "timestamp[ms]", [b"86400", b"1.5"]),
        ([[None]], [[0.5]], "list<item: double>", None),
    ]
    os.mkdir("mixed")
    for first, second, kind, texts in cases:
        for id, values in enumerate([first, second]):
            write(f"mixed/{id}.parquet", pyarrow.table({"id": [id], "x": values}))
        load("mixed")
        assert served_type() == kind, served_type()
        fields = imported("mixed", 0, 1)
        assert fields == texts or texts is None and len(fields[0]) == 4, fields


for name, each in list(globals().items()):
    if name.startswith("check_"):
        each()
print("ok")

# A table with a column of each type that an import and a versioned table both take.
import decimal
import math

import numpy
import pyarrow

ROWS = 700
RANDOM = numpy.random.default_rng(1)


def column(kind, *values):
    """Draws from the values and null, so that pages and dictionaries fill as in real tables."""
    choices = [*values, None]
    return pyarrow.array([choices[i] for i in RANDOM.integers(len(choices), size=ROWS)], kind)


def decimals(kind, *texts):
    return column(kind, *map(decimal.Decimal, texts))


COLUMNS = {
    "id": pyarrow.array(RANDOM.permutation(ROWS)),
    "f16": column(pyarrow.float16(), *numpy.float16([0.1, -6e-8, 65504, numpy.inf])),
    "f32": column(pyarrow.float32(), *RANDOM.normal(size=300), -0.0, math.inf, math.nan, 1e-45),
    "f64": column(pyarrow.float64(), *RANDOM.normal(size=300), -math.inf, 5e-324, 1.7976931348623157e308),
    "dense": pyarrow.array(RANDOM.normal(size=ROWS).astype("f4")),
    "i8": column(pyarrow.int8(), -128, 0, 127),
    "i32": column(pyarrow.int32(), -(2**31), 2**31 - 1),
    "i64": column(pyarrow.int64(), -(2**63), 2**63 - 1, 2**53 + 1, -(2**53) - 1, 2**53 - 1, -(2**32), -1, 0),
    "u32": column(pyarrow.uint32(), 0, 2**32 - 1),
    "u64": column(pyarrow.uint64(), 0, 2**63, 2**64 - 1),
    "flag": column(pyarrow.bool_(), True, False),
    "price": decimals(pyarrow.decimal128(9, 2), "0.00", "-0.05", "1.50", "9999999.99"),
    "rate": decimals(pyarrow.decimal128(18, 9), "999999999.999999999", "-0.000000001"),
    "huge": decimals(pyarrow.decimal128(38, 10), "-1234567890123456789012345678.0123456789", "1.28"),
    "day": column(pyarrow.date32(), 0, -1, 20823, 2932896),
    "ms": column(pyarrow.timestamp("ms"), 0, -1, 1799107200120, 253402300799999),
    "us": column(pyarrow.timestamp("us", "Asia/Tokyo"), 1799107200000001, -1500000, 10_000_000),
    "ns": column(pyarrow.timestamp("ns"), 1799107200123456789, -1, 1799107200000000000),
    "gap": column(pyarrow.duration("us"), 90_000_000, -1, 0),
    "gap_s": column(pyarrow.duration("s"), 90, -(2**40)),
    "gap_ns": column(pyarrow.duration("ns"), 2**63 - 1, 1_500_000_000),
    "text": column(pyarrow.string(), "", "\ufeffa", "Łódź\r\n", "x" * 5000),
    "category": column(pyarrow.string(), "red", "green").dictionary_encode(),
    "raw": column(pyarrow.binary(), b"\xff\x00\xfe", b""),
    "fixed": column(pyarrow.binary(2), b"\x80\x00"),
    "nothing": pyarrow.nulls(ROWS),
    "vector": column(pyarrow.list_(pyarrow.float32()), RANDOM.normal(size=400), [], [0.5, None]),
    "wide": column(pyarrow.large_list(pyarrow.float64()), [0.5, math.nan], [-2.0]),
    "rounded": pyarrow.array(RANDOM.normal(size=(ROWS, 3)).tolist(), pyarrow.list_(pyarrow.float64(), 3)),
}
TABLE = pyarrow.table(COLUMNS)

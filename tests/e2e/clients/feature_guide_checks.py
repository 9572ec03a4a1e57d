# Runs the imports of docs/hashes.md in the current folder, on a table with every type of column.
import datetime
import decimal
import json
import os
import pathlib
import re
import shlex
import subprocess
import unittest

import numpy
import pandas
import redis
from numpy.testing import assert_array_equal

PORT = os.environ["GUIDE_PORT"]
PAGE = (pathlib.Path(__file__).parents[3] / "docs" / "hashes.md").read_text("utf-8")
IMPORT, REFRESH = re.findall(r"^mayfly import .*", PAGE, re.M)
ROW_COUNT = 4500


def run_command(line: str) -> None:
    _, *words = shlex.split(line)
    command = [*json.loads(os.environ["GUIDE_COMMAND"]), *words, "--port", PORT]
    run = subprocess.run(command, capture_output=True, text=True)
    assert run.returncode == 0, f"{line}\n{run.stdout}{run.stderr}"


def create_users() -> pandas.DataFrame:
    """Returns a table in which a fifth of most columns is null."""
    random = numpy.random.default_rng(1)
    numbers = pandas.Series(random.integers(-(2**40), 2**40, ROW_COUNT))
    sparse = {
        "spend": pandas.Series(random.normal(size=ROW_COUNT), dtype="float32"),
        "score": pandas.Series(random.normal(size=ROW_COUNT), dtype="Float64"),
        "clicks": numbers.astype("Int64"),
        "is_new": (numbers > 0).astype("boolean"),
        "price": numbers.map(lambda number: decimal.Decimal(number).scaleb(-2)),
        "seen_at": pandas.to_datetime(numbers, unit="ms"),
        "paid_at": pandas.to_datetime(numbers, unit="ms", utc=True).dt.tz_convert("Asia/Tokyo"),
        "born_on": pandas.to_datetime(numbers, unit="ms").dt.date,
        "country": pandas.Series(random.choice(["DE", "日本", ""], ROW_COUNT), dtype="category"),
        "token": numbers.map(lambda _: random.bytes(3)),
        "taste": pandas.Series(list(random.normal(size=(ROW_COUNT, 8)).astype("float32"))),
    }
    return pandas.DataFrame({
        "user_id": range(ROW_COUNT),
        "seller": numbers + 2**62,
        **{name: column.mask(random.random(ROW_COUNT) < 0.2) for name, column in sparse.items()},
    })


def read(r: redis.Redis, command: str, users: pandas.DataFrame, names: list[str], *options: str) -> list:
    keys = [f"profile:{id}" for id in users.user_id]
    return r.execute_command(command, len(keys), *keys, *options, "FIELDS", len(names), *names)


def read_matrix(r: redis.Redis, users: pandas.DataFrame, names: list[str], bits: int) -> numpy.ndarray:
    matrix, statuses = read(r, "HMATRIX", users, names, f"FP{bits}", "TEXT")
    assert max(statuses) < 2
    return numpy.frombuffer(matrix, f"<f{bits // 8}").reshape(len(users), len(names))


def seconds_of(times: pandas.Series) -> pandas.Series:
    since_1970 = pandas.to_datetime(times, utc=True) - pandas.Timestamp(0, tz="UTC")
    return since_1970 // datetime.timedelta(milliseconds=1) / 1000


def assert_served(r: redis.Redis, users: pandas.DataFrame) -> None:
    assert_array_equal(read_matrix(r, users, ["spend"], 32), users[["spend"]].to_numpy(), strict=True)
    numbers = users[["score", "clicks", "is_new", "price"]].astype("float64")
    for name in "seen_at", "paid_at", "born_on":
        numbers[name] = seconds_of(users[name])
    assert_array_equal(read_matrix(r, users, list(numbers), 64), numbers.to_numpy(), strict=True)
    encoders = {"seller": b"%d".__mod__, "country": str.encode, "token": bytes, "taste": numpy.ndarray.tobytes}
    for name, encode in encoders.items():
        expected = [None if is_null else encode(each) for each, is_null in zip(users[name], users[name].isna())]
        assert read(r, "HROWS", users, [name]) == expected, name


def load(users: pandas.DataFrame, command: str) -> None:
    users.to_parquet("users.parquet")
    run_command(command)


class ImportTest(unittest.TestCase):
    def setUp(self) -> None:
        self.r = self.enterContext(redis.Redis(port=int(PORT)))
        self.r.flushall()
        self.users = create_users()

    def test_a_file_arrives_exactly_and_is_refreshed_and_rolled_back(self) -> None:
        load(self.users, IMPORT)
        assert_served(self.r, self.users)
        self.r.hset("profile:7:cart", "item", 1)
        load(self.users[100:].drop(columns="clicks"), REFRESH)
        self.assertEqual((self.r.exists("profile:7"), self.r.exists("profile:7:cart")), (0, 1))
        before = self.r.info()["absent_column_reads"]
        self.assertTrue(numpy.isnan(read_matrix(self.r, self.users, ["clicks"], 32)).all())
        self.assertEqual(self.r.info()["absent_column_reads"], before + 1)
        load(self.users, REFRESH)
        assert_served(self.r, self.users)

    def test_a_refresh_without_replace_keeps_other_columns(self) -> None:
        load(self.users[["user_id", "spend", "seller"]], IMPORT)
        self.r.hset("profile:7", "clicks_1h", 4)
        load(self.users[["user_id", "spend"]], IMPORT)
        self.assertEqual(set(self.r.hkeys("profile:7")), {b"seller", b"spend", b"clicks_1h"})


unittest.main()

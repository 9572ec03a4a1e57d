# Runs the snippets of docs/features.md in the current folder, and then tries them on a larger table.
import contextlib
import datetime
import decimal
import io
import json
import os
import pathlib
import re
import shlex
import subprocess
import time
import types
import unittest

import numpy
import pandas
import redis
from numpy.testing import assert_array_equal

PORT = os.environ["GUIDE_PORT"]
PAGE = (pathlib.Path(__file__).parents[3] / "docs" / "features.md").read_text("utf-8")
BLOCKS = re.findall(r"^```(python|sh)\n(.*?)^```$", PAGE, re.M | re.S)
COMMANDS = [line for kind, block in BLOCKS if kind == "sh" for line in block.splitlines()]
ROW_COUNT = 4500


def run_command(line: str) -> None:
    _, *words = shlex.split(line)
    command = [*json.loads(os.environ["GUIDE_COMMAND"]), *words, "--port", PORT]
    run = subprocess.run(command, capture_output=True, text=True)
    assert run.returncode == 0, f"{line}\n{run.stdout}{run.stderr}"


def command_ending(end: str) -> str:
    return next(line for line in COMMANDS if line.endswith(end))


def run_python(block: str, names: dict) -> None:
    """The comment after each print() is its output."""
    with contextlib.redirect_stdout(io.StringIO()) as output:
        exec(block.replace("6379", PORT), names)
    printed = output.getvalue().splitlines()
    assert printed == re.findall(r"^print\(.*\)  # (.*)$", block, re.M), f"{block}\n{printed}"


def run_guide(in_cluster: bool = False) -> types.SimpleNamespace:
    """Returns the names that the snippets define."""
    names: dict = {}
    for kind, block in BLOCKS:
        if kind == "sh":
            for line in block.splitlines():
                run_command(line)
        elif not (in_cluster and re.search("VECGET|transaction=True", block)):
            run_python(block, names)
        if in_cluster and "Cluster" not in names:
            run_python(next(block for _, block in BLOCKS if "class Cluster" in block), names)
            names["r"] = names["Cluster"](host="127.0.0.1", port=int(PORT), socket_timeout=1)
    return types.SimpleNamespace(**names)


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


def keys_of(users: pandas.DataFrame) -> numpy.ndarray:
    return numpy.char.add("user:", users.user_id.to_numpy().astype(str))


def seconds_of(times: pandas.Series) -> pandas.Series:
    since_1970 = pandas.to_datetime(times, utc=True) - pandas.Timestamp(0, tz="UTC")
    return since_1970 // datetime.timedelta(milliseconds=1) / 1000


def assert_served(guide: types.SimpleNamespace, users: pandas.DataFrame) -> None:
    r, keys = guide.r, keys_of(users)
    assert_array_equal(guide.read_matrix(r, keys, ["spend"]), users[["spend"]].to_numpy(), strict=True)
    numbers = users[["score", "clicks", "is_new", "price"]].astype("float64")
    for name in "seen_at", "paid_at", "born_on":
        numbers[name] = seconds_of(users[name])
    assert_array_equal(guide.read_matrix(r, keys, list(numbers), "FP64"), numbers.to_numpy(), strict=True)
    columns = guide.read_columns(r, keys, ["seller", "country", "token", "taste"])
    assert list(map(int, columns["seller"])) == list(users.seller)
    assert columns["country"] == [None if pandas.isna(each) else each.encode() for each in users.country]
    assert columns["token"] == [None if pandas.isna(each) else each for each in users.token]
    vectors = [numpy.broadcast_to(numpy.float32(each), 8) for each in users.taste]
    assert_array_equal(guide.to_vectors(columns["taste"], 8), numpy.array(vectors), strict=True)


class ServerTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.guide = run_guide()
        cls.r = cls.guide.r
        cls.users = create_users()

    def setUp(self) -> None:
        self.r.flushall()

    def load(self, users: pandas.DataFrame, command_end: str) -> None:
        users.to_parquet("users.parquet")
        run_command(command_ending(command_end))

    def test_a_dataframe_arrives_exactly(self) -> None:
        self.guide.store_frame(self.r, keys_of(self.users), self.users.drop(columns="user_id"))
        assert_served(self.guide, self.users)
        for value in datetime.timedelta(1), [2**40, 1]:
            with self.assertRaisesRegex(TypeError, "Cannot store"):
                self.guide.store_frame(self.r, ["a"], pandas.DataFrame({"other": [value]}))

    def test_a_file_arrives_exactly_and_is_refreshed_and_rolled_back(self) -> None:
        self.load(self.users, "'user:{user_id}'")
        assert_served(self.guide, self.users)
        self.r.hset("user:7:cart", "item", 1)
        self.load(self.users[100:].drop(columns="clicks"), "--replace --prune")
        self.assertEqual((self.r.exists("user:7"), self.r.exists("user:7:cart")), (0, 1))
        before = self.r.info()["absent_column_reads"]
        self.assertTrue(numpy.isnan(self.guide.read_matrix(self.r, keys_of(self.users), ["clicks"])).all())
        self.assertEqual(self.r.info()["absent_column_reads"], before + 1)
        self.load(self.users, "--replace --prune")
        assert_served(self.guide, self.users)

    def test_a_refresh_without_replace_keeps_other_columns(self) -> None:
        self.load(self.users[["user_id", "spend", "seller"]], "'user:{user_id}'")
        self.r.execute_command("HSETEX", "user:7", "XX", "EX", 3600, "FIELDS", 1, "clicks_1h", 4)
        self.load(self.users[["user_id", "spend"]], "'user:{user_id}'")
        self.assertEqual(set(self.r.hkeys("user:7")), {b"seller", b"spend", b"clicks_1h"})

    def test_reads_take_no_keys_and_refuse_text(self) -> None:
        self.assertEqual(self.guide.read_matrix(self.r, numpy.array([]), ["a"]).shape, (0, 1))
        cells = self.guide.read_columns(self.r, numpy.array([]), ["a"])["a"]
        self.assertEqual(self.guide.to_vectors(cells, 8).shape, (0, 8))
        self.r.hset("user:2", "country", "DE")
        with self.assertRaisesRegex(ValueError, "user:2 "):
            self.guide.read_matrix(self.r, ["user:1", "user:2"], ["country"])


class ClusterTest(unittest.TestCase):
    def test_calls_are_repeated_on_other_nodes(self) -> None:
        guide = run_guide(in_cluster=True)
        self.assertIsInstance(guide.r, redis.RedisCluster)
        users = create_users()
        guide.store_frame(guide.r, keys_of(users), users.drop(columns="user_id"))
        print("loaded", flush=True)
        while not os.path.exists("killed"):
            time.sleep(0.05)
        # Each call picks the dead node with a chance of a third.
        for _ in range(5):
            assert_served(guide, users)


unittest.main()

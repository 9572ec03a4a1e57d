# The whole job of a feature table: train a model, load its features, and serve predictions that
# equal the offline ones, through a nightly refresh, a rollback and a stream's update.
# It replaces the table `example_users`, and writes one hash under `example_user:` for an hour.
import os
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd
import redis

REDIS_URL = os.environ.get("EXAMPLE_REDIS_URL", "redis://127.0.0.1:6379")
MAYFLY = shlex.split(os.environ.get("EXAMPLE_MAYFLY", "npx --yes deno@2.9.11 task mayfly"))
TABLE = "example_users"
FEATURES = ["spend", "is_member", "clicks_1h"]
USER_COUNT = 10_000


def nightly_features(night: int) -> pd.DataFrame:
    """Stands in for the job that computes the features. A tenth of the users have no spend."""
    random = np.random.default_rng(night)
    return pd.DataFrame({
        "user_id": np.arange(USER_COUNT),
        "spend": pd.Series(random.gamma(2, 1, USER_COUNT), dtype="float32").mask(random.random(USER_COUNT) < 0.1),
        "is_member": random.random(USER_COUNT) < 0.3,
        "clicks_1h": random.poisson(2, USER_COUNT),
    })


def purchases(users: pd.DataFrame) -> np.ndarray:
    """Stands in for the labels: who has bought something."""
    noise = np.random.default_rng(0).logistic(size=len(users))
    return (users.spend.fillna(0) + 2 * users.is_member + users.clicks_1h + noise > 4.5).to_numpy()


class Model:
    """A logistic regression, trained by gradient descent. It reads a missing value as 0."""

    def __init__(self, matrix: np.ndarray, labels: np.ndarray) -> None:
        self.weights = np.zeros(matrix.shape[1])
        self.bias = 0.0
        for _ in range(500):
            errors = self.predict(matrix) - labels
            self.weights -= 0.5 * errors @ np.nan_to_num(matrix) / len(labels)
            self.bias -= 0.5 * errors.mean()

    def predict(self, matrix: np.ndarray) -> np.ndarray:
        return 1 / (1 + np.exp(-(np.nan_to_num(matrix) * self.weights).sum(axis=1) - self.bias))


def offline_matrix(users: pd.DataFrame) -> np.ndarray:
    return users[FEATURES].to_numpy("float32")


def served_matrix(r: redis.Redis, ids: np.ndarray) -> np.ndarray:
    """Reads the model's input with one call, as a prediction service would."""
    matrix, statuses, _version = r.execute_command(
        "TABLE.GET", TABLE, "COLUMNS", len(FEATURES), *FEATURES, "FP32", "PACKED", len(ids), ids.astype("<i8").tobytes()
    )
    if set(statuses) - {1}:
        raise LookupError("A user is unknown, or has an unreadable live value")
    return np.frombuffer(matrix, "<f4").reshape(len(ids), len(FEATURES))


def run_table_tool(r: redis.Redis, *words: str) -> None:
    server = r.get_connection_kwargs()
    command = [*MAYFLY, "table", *words, "--host", server["host"], "--port", str(server.get("port", 6379))]
    result = subprocess.run(command, capture_output=True, text=True)
    if result.returncode != 0:
        sys.exit(result.stderr)


def load(r: redis.Redis, users: pd.DataFrame) -> None:
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "users.parquet")
        users.to_parquet(path, write_page_checksum=True)
        live = ["--live", "example_user:{user_id}", "--live-columns", "clicks_1h:int64"]
        run_table_tool(r, "load", TABLE, str(path), "--key", "user_id", "--max-age", "26h", *live)


def compare(step: str, r: redis.Redis, model: Model, users: pd.DataFrame) -> None:
    served = model.predict(served_matrix(r, users.user_id.to_numpy()))
    equal = np.count_nonzero(served == model.predict(offline_matrix(users)))
    print(f"{step}: {equal} of {len(users)} served predictions equal the offline ones.")


def main() -> None:
    r = redis.Redis.from_url(REDIS_URL)
    if "mayfly_version" not in r.info("server"):
        sys.exit(f"The server at {REDIS_URL} is not mayfly. Set EXAMPLE_REDIS_URL.")
    r.delete("example_user:7")

    monday = nightly_features(1)
    labels = purchases(monday)
    model = Model(offline_matrix(monday), labels)
    accuracy = np.mean((model.predict(offline_matrix(monday)) > 0.5) == labels)
    print(f"The model classifies {accuracy:.0%} of its training rows correctly.")
    load(r, monday)
    compare("After the load", r, model, monday)

    tuesday = nightly_features(2)
    load(r, tuesday)
    compare("After the refresh", r, model, tuesday)

    run_table_tool(r, "rollback", TABLE)
    compare("After the rollback", r, model, monday)

    # The streamed value takes the place of the file's until it expires.
    r.execute_command("HSETEX", "example_user:7", "EX", 3600, "FIELDS", 1, "clicks_1h", 9)
    monday.loc[monday.user_id == 7, "clicks_1h"] = 9
    compare("After a streamed click", r, model, monday)


if __name__ == "__main__":
    try:
        main()
    except redis.ConnectionError:
        sys.exit(f"Cannot reach mayfly at {REDIS_URL}. Start it with: npx --yes deno@2.9.11 task serve")

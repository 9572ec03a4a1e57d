# Writes one table to each server through Feast, times reads of it, and prints the samples as JSON.
import json
import random
import sys
import time

import numpy
from feast_table import COUNTS, FEATURES, create_table, filled_store

JOB = json.loads(sys.argv[1])
ENTITIES_PER_READ = 100


def cpu_us(pid):
    """Reads the CPU clock of a process, whose ID Linux derives from the process's."""
    return time.clock_gettime_ns(~pid << 3 | 2) / 1000


def measure(server, store, table):
    latencies_us = []
    cpu_before_us = cpu_us(server["pid"])
    while sum(latencies_us) < JOB["seconds"] * 1e6:
        users = random.sample(range(JOB["rows"]), ENTITIES_PER_READ)
        start = time.perf_counter()
        found = store.get_online_features(FEATURES, [{"user_id": user} for user in users]).to_dict()
        latencies_us.append((time.perf_counter() - start) * 1e6)
        assert found[COUNTS[0]] == table[COUNTS[0]][users].tolist(), f"{server['name']} returned wrong features"
    return {
        "throughputPerS": len(latencies_us) / sum(latencies_us) * 1e6,
        "latencyUsP50": numpy.percentile(latencies_us, 50),
        "latencyUsP99": numpy.percentile(latencies_us, 99),
        "cpuUsPerOp": (cpu_us(server["pid"]) - cpu_before_us) / len(latencies_us),
    }


def main():
    table = create_table(JOB["rows"])
    stores = [filled_store(server, table, JOB["folder"]) for server in JOB["servers"]]
    samples = [
        {"run": run, "workload": "feast read", "server": server["name"], "figures": measure(server, store, table)}
        for run in range(JOB["runs"] + 1)
        for server, store in zip(JOB["servers"], stores)
    ]
    # Run 0 is the warm-up.
    print(json.dumps([sample for sample in samples if sample["run"] > 0]))


main()

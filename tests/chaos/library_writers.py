# redis-py writers for library_clients.ts, which describes the input and output.
import logging, sys, threading, time
from redis.cluster import ClusterNode, RedisCluster
from redis.sentinel import Sentinel

HOST, REST_S = "127.0.0.1", 0.2
logging.disable(logging.CRITICAL)
running = {}


def open_sentinel(ports):
    return Sentinel([(HOST, port) for port in ports]).master_for("main-1")


def open_cluster(ports):
    return RedisCluster(startup_nodes=[ClusterNode(HOST, port) for port in ports])


def write(name, open_client, ports, keys):
    client = None
    while running[name] is threading.current_thread():
        try:
            client = client or open_client(ports)
            for key in keys:
                client.set(key, name)
            result = "ok"
        except Exception as error:
            result = repr(error)
        if running[name] is threading.current_thread():
            sys.stdout.write(f"{name}\t{result}\n")
            sys.stdout.flush()
        time.sleep(REST_S)


for line in sys.stdin:
    start, ports, keys = line.split()
    ports, keys = [int(port) for port in ports.split(",")], keys.split(",")
    for mode, open_client, own_keys in [("Sentinel", open_sentinel, keys[:1]), ("cluster", open_cluster, keys)]:
        name = f"redis-py {mode} {start}"
        running[name] = threading.Thread(target=write, args=(name, open_client, ports, own_keys), daemon=True)
        running[name].start()

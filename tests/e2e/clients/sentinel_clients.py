"""Sends a Celery message and reads it back, through Sentinel discovery, for each line of input."""
import sys
import time

from celery import Celery

brokers = ";".join(f"sentinel://127.0.0.1:{port}" for port in sys.argv[1:])
app = Celery(broker=brokers)
app.conf.broker_transport_options = {"master_name": "main"}

for line in sys.stdin:
    for attempts_left in reversed(range(100)):
        try:
            app.send_task("task", [line.strip()])
            with app.connection_for_read() as connection:
                message = connection.SimpleQueue("celery").get(timeout=5)
                message.ack()
            print(message.payload[0][0], flush=True)
            break
        except Exception:
            if attempts_left == 0:
                raise
            time.sleep(0.2)

"""counting_celery.py worker|producer master ADDRESS…: see tests/integration/clients/counting_clients.py.
The worker prints a line for each task that it runs, and the producer for each that it sends."""
import os
import sys
import time

from celery import Celery
from kombu.exceptions import OperationalError

part, _, *addresses = sys.argv[1:]
app = Celery(broker=";".join(f"sentinel://:{os.environ['PASSWORD']}@{one}" for one in addresses))
app.conf.broker_transport_options = {
    "master_name": "mymaster",
    "sentinel_kwargs": {"password": os.environ.get("SENTINEL_PASSWORD")},
}


@app.task(name="count")
def count():
    os.write(1, b"ok\n")


if part == "worker":
    app.worker_main(["--quiet", "worker", "--pool", "solo"])
while part == "producer":
    try:
        count.delay()
        print("ok", flush=True)
    except OperationalError as error:
        print("error", repr(error), flush=True)
    time.sleep(0.05)

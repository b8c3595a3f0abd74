"""redis-py, Celery and RQ for ../applications.py, which describes the command line."""
import contextlib
import logging
import os
import sys
import threading
import time

import redis

NAME, ROLE, DISCOVERY, KEY, *ADDRESSES = sys.argv[1:]
NODES = [(host, int(port)) for host, port in (one.split(":") for one in ADDRESSES)]
JOBS = f"{KEY}:jobs"


def note(kind, text):
    os.write(1, f"> {kind} {text}\n".encode())  # Celery redirects sys.stdout


def got(number):
    note("got", int(number))


@contextlib.contextmanager
def attempt():
    try:
        yield
    except Exception as error:  # pylint: disable=broad-except
        note("exception", f"{type(error).__name__}: {error}")
        time.sleep(1)


def note_errors(record):
    """A filter of a logger, which lets all records pass."""
    if record.levelno >= logging.ERROR or record.exc_info:
        note("logged", record.getMessage().strip())
    return True


def connect():
    if DISCOVERY == "cluster":
        return redis.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(*one) for one in NODES])
    return redis.Sentinel(NODES).master_for("mymaster") if DISCOVERY == "sentinel" else redis.Redis(*NODES[0])


def use_redis_py():
    note("version", redis.__version__)
    client = connect()
    script = client.register_script("return redis.call('RPUSH', KEYS[1], ARGV[1])")

    def twice(number, transaction):
        with client.pipeline(transaction=transaction) as batch:
            batch.rpush(KEY, number)
            batch.rpush(KEY, number)
            batch.execute()

    def work():
        while True:
            with attempt():
                got(client.blpop(JOBS)[1])

    def subscribe():
        while True:
            with attempt(), client.pubsub(ignore_subscribe_messages=True) as subscriber:
                subscriber.subscribe(KEY)
                for message in subscriber.listen():
                    got(message["data"])

    return {
        "write": lambda number: client.rpush(KEY, number),
        "pipeline": lambda number: twice(number, False),
        "transaction": lambda number: twice(number, True),
        "script": lambda number: script([KEY], [number]),
        "job": lambda number: client.rpush(JOBS, number),
        "message": lambda number: client.publish(KEY, number),
        "work": work,
        "subscribe": subscribe,
    }


def use_celery():
    import celery

    note("version", celery.__version__)
    scheme = "sentinel" if DISCOVERY == "sentinel" else "redis"
    app = celery.Celery(broker=";".join(f"{scheme}://{one}" for one in ADDRESSES))
    app.conf.task_default_queue = KEY
    if DISCOVERY == "sentinel":
        app.conf.broker_transport_options = {"master_name": "mymaster"}
    logging.getLogger("celery.worker.consumer.consumer").addFilter(note_errors)
    return {"job": app.task(name="got")(got).delay, "work": lambda: app.worker_main(["worker", "--hostname", KEY])}


def use_rq():
    import rq

    note("version", rq.VERSION)
    queue = rq.Queue(KEY, connection=connect())
    logging.getLogger("rq.worker").addFilter(note_errors)
    # The worker subscribes to its remote commands in a thread.
    threading.excepthook = lambda failure: note("exception", f"in a thread: {failure.exc_value!r}")
    return {
        "job": lambda number: queue.enqueue("__main__.got", number),
        "work": lambda: rq.Worker([queue], connection=queue.connection).work(),
    }


def main():
    actions = {"redis-py": use_redis_py, "Celery": use_celery, "RQ": use_rq}[NAME]()
    if ROLE != "send":
        actions[ROLE]()
        return
    for operation, number in map(str.split, sys.stdin):
        with attempt():
            actions[operation](number)
            note("ok", number)


main()

"""Celery and RQ for queues_suite.py, which describes the command line."""

import importlib.metadata
import itertools
import json
import os
import sys
import time

import redis

NAME, ROLE, HOST, PORT, FILE = sys.argv[1:6]
PREFIX = sys.argv[6] if len(sys.argv) > 6 else ""
URL = f"redis://{HOST}:{PORT}/0"
POPS = ("BLPOP", "BRPOP")


def note(number, path=FILE):
    with open(path, "a") as file:
        file.write(f"{number}\n")


def note_what_pops_return(number_of):
    """Only watches the replies. number_of(element) returns the number of a popped job."""
    send, parse = redis.Connection.send_command, redis.Redis.parse_response

    def send_and_note(connection, command, *arguments, **options):
        send(connection, command, *arguments, **options)
        if command in POPS:
            note(os.getpid(), FILE + ".pops")

    def parse_and_note(client, connection, command, **options):
        reply = parse(client, connection, command, **options)
        if command in POPS:
            note(-os.getpid(), FILE + ".pops")
            if reply:
                note(number_of(reply[1]), FILE + ".received")
        return reply

    redis.Connection.send_command = send_and_note
    redis.Redis.parse_response = parse_and_note


def add_for_ever(add, errors, pause):
    for number in itertools.count(1):
        try:
            add(number)
            note(number)
        except errors as error:
            print(error, flush=True)
        time.sleep(pause)


def run_celery():
    import celery
    import kombu

    app = celery.Celery("queues", broker=URL)
    # The times are short, so that a job that a worker has fetched and dropped comes back soon.
    app.conf.broker_transport_options = {"global_keyprefix": PREFIX, "visibility_timeout": 2, "unacked_mutex_expire": 2}
    app.conf.task_acks_late = True
    task = app.task(name="note")(note)
    if ROLE == "add":
        add_for_ever(
            lambda number: task.apply_async([number], task_id=str(number)),
            (redis.RedisError, kombu.exceptions.OperationalError),
            0.01,
        )
    note_what_pops_return(lambda message: json.loads(message)["headers"]["id"])
    app.worker_main(["worker", "--pool=solo", "--loglevel=warning", "--without-mingle", "--without-gossip"])


def run_rq():
    import rq

    queue = rq.Queue(connection=redis.Redis.from_url(URL))
    if ROLE == "add":  # a worker forks for each job, so it is slower than the others
        add_for_ever(
            lambda number: queue.enqueue("python_queues.note", number, job_id=str(number)), redis.RedisError, 0.05
        )
    note_what_pops_return(int)
    rq.Worker([queue], connection=queue.connection).work(logging_level="WARNING")


if __name__ == "__main__":
    print(importlib.metadata.version(NAME), flush=True)
    {"Celery": run_celery, "RQ": run_rq}[NAME]()

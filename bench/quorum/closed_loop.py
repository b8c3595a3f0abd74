"""Runs quorum_load: SET from clients that wait for each reply."""
from harness import run
from setting import KEYS, VALUE


def load(program, address, requests, connections, *options):
    host, port = address.rsplit(":", 1)
    done = run(
        program,
        "--host",
        host,
        "--port",
        port,
        "--connections",
        connections,
        "--requests",
        requests,
        "--keys",
        KEYS,
        "--value-size",
        VALUE,
        *options,
        timeout=300
    )
    if done.returncode != 0:
        raise SystemExit(done.stderr)
    return [float(word) for word in done.stdout.split()]


def processes(on):
    return [one.proxy for one in on.members] + [one.child for one in on.quorum_servers]

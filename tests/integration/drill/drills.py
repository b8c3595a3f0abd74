"""Helpers for tests of drills: requests to POST /api/v1/drill, without the `quorate drill` command.
A `proxy` is a harness.Quorate or a cluster.Member.

    with Drill(proxy) as drill:
        drill.fault("dead", 2, backends=[server.address])
"""

import http.client
import json
import os
import re
import uuid

from harness import TIME_FACTOR, wait_until
from harness.threads import Background


def _process(proxy):
    return getattr(proxy, "proxy", proxy)


def post(proxy, body):
    """Returns (status, reply) for a body of bytes. The status is 0 if no reply came."""
    host, port = proxy.admin.rsplit(":", 1)
    folder = _process(proxy).env["XDG_RUNTIME_DIR"]
    connection = http.client.HTTPConnection(host, int(port), timeout=20 * TIME_FACTOR)
    try:
        with open(os.path.join(folder, "quorate", f"admin-{port}.token")) as file:
            headers = {"Authorization": f"Bearer {file.read().strip()}"}
        connection.request("POST", "/api/v1/drill", body, headers)
        page = connection.getresponse()
        return page.status, json.loads(page.read())
    except (OSError, http.client.HTTPException):
        return 0, {}
    finally:
        connection.close()


def post_drill(proxy, do, **fields):
    """Returns (status, reply) for one request."""
    return post(proxy, json.dumps({"do": do, **fields}).encode())


def done(proxy, do, **fields):
    """Returns the reply to a request that must succeed. Repeats it while there is no leader, or
    while a new cluster has not raised its version, or a restarted leader has not replayed that change."""

    def attempt():
        status, reply = post_drill(proxy, do, **fields)
        if status in (503, 504) or re.search("needs? cluster version", reply.get("text", "")):
            return None
        assert status == 200, (status, reply)
        return reply

    return wait_until(attempt, f"the request {do} to succeed", 40)


def stop(proxy, by="tester"):
    return done(proxy, "stop", by=by)


def running(proxy):
    """Returns "drill" of the proxy's status: None if no drill runs."""
    return _process(proxy).status()["drill"]


def faults(proxy):
    """Returns the texts of the faults that are active at the proxy."""
    return [fault["text"] for fault in (running(proxy) or {"faults": []})["faults"]]


class Drill(Background):
    """Begins a drill, and sends its heartbeat until end() or abandon(). A test may set `api_proxy` to
    another proxy, which then gets all requests."""

    def __init__(self, proxy, title="a test", by="tester", seconds=3600):
        super().__init__()
        self.api_proxy = proxy
        reply = done(proxy, "begin", title=title, by=by, length_ms=int(seconds * 1000), id=uuid.uuid4().hex)
        self.number, self.secret, self.began_ms = reply["number"], reply["secret"], reply["began_ms"]
        self.start()

    def loop(self):
        while not self.stopping.wait(1):
            post_drill(self.api_proxy, "alive", number=self.number)

    def fault(self, kind, seconds, **fields):
        """Returns the reply, with began_ms and ends_ms. `fields` are those of drill::encode: backends,
        zone, proxies, side_a, side_b, delay_ms, failing, clients. Other proxies hear of the fault a
        moment later: wait for faults(proxy)."""
        return done(
            self.api_proxy,
            "fault",
            number=self.number,
            fault={"kind": kind, "length_ms": int(seconds * 1000), **fields},
        )

    def lift(self):
        done(self.api_proxy, "lift", number=self.number)

    def abandon(self):
        """Falls silent, like a command that was killed."""
        self.stop()

    def end(self):
        self.abandon()
        return post_drill(self.api_proxy, "end", number=self.number)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end()

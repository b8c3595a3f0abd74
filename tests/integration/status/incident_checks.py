"""What the tests of incidents share."""

import json
import os
import pty
import shlex
import subprocess
import time

import harness
from harness import QUORATE, run
from harness.shards import ShardsTest

QUICK = {"probe_interval": "200ms"}


def wait_until(condition, what, seconds=20):
    """Asks less often than the harness does, because each question is work for the proxy."""
    return harness.wait_until(lambda: condition() or time.sleep(0.1), what, seconds)


class IncidentTest(ShardsTest):
    def cli(self, proxy, *words):
        return run(QUORATE, *words, "--admin", proxy.admin, env=self.env)

    def on_terminal(self, proxy, *words):
        """Returns what the command writes to a terminal."""
        ours, its = pty.openpty()
        env = {name: value for name, value in self.env.items() if name != "NO_COLOR"}
        with open(ours, "rb", 0) as screen, subprocess.Popen(
            [QUORATE, *words, "--admin", proxy.admin], stdout=its, stderr=subprocess.DEVNULL, env=env
        ):
            os.close(its)
            text = b""
            try:
                while piece := screen.read(65536):
                    text += piece
            except OSError:  # the command has closed the terminal
                pass
        return text.decode()

    def incident(self, proxy, name, *words):
        """Returns the incident with the id `name`, once its JSON has all `words`."""

        def found():
            return next(
                (
                    one
                    for one in proxy.status()["incidents"]["active"]
                    if one["id"] == name and all(word in json.dumps(one) for word in words)
                ),
                None,
            )

        try:
            return wait_until(found, f"the incident {name} with {words}", 30)
        except AssertionError as error:
            raise AssertionError(f"{error}: {proxy.status()['incidents']}") from None

    def wait_until_well(self, proxy):
        def is_well():
            status = proxy.status()
            return status["incidents"]["state"] == "well" and all(one["healthy"] for one in status["pools"])

        wait_until(is_well, "all to be well", 60)

    def lines_of(self, proxy, name):
        return [line for line in proxy.log().splitlines() if line.endswith(f" incident={name}")]

    def timeline(self, proxy, since_ms=0):
        return json.loads(proxy.get(f"/api/v1/timeline?since_ms={since_ms}")[1])

    def follow(self, incident, *more, **placeholders):
        """Runs the command that the incident advises."""
        words = [placeholders.get(word.replace("-", "_"), word) for word in shlex.split(incident["command"])]
        return run(QUORATE, *words[1:], *more, env=self.env)

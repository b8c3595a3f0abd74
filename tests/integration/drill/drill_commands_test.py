"""Tests `quorate drill` as an operator types it, against one proxy and against a real Sentinel."""

import json
import os
import signal
import xml.etree.ElementTree as ElementTree

import harness
from drill.drill_commands import LENIENT, QUICK, DrillCommandTest, Running, admins
from harness import HOST, free_port, slow, wait_until
from harness.resp import Error, Resp

FAST_PROBES = {"probe_interval": "100ms", "probe_timeout": "100ms"}


class Alone(DrillCommandTest):
    def cache(self, **settings):
        self.proxy, self.servers = self.redis_pool(2, workers=1, **FAST_PROBES, **settings)
        self.admin = admins(self.proxy)
        self.first = self.servers[0].address

    def serves_first(self):
        key = self.keys_by_owner(self.proxy, self.servers, 1)[0][0]
        with Resp(self.proxy.address()) as client:
            return not isinstance(client.ask("GET", key), Error)

    def test_a_plan_comes_first_and_nothing_happens_without_consent(self):
        self.cache()
        plan = self.drill("backend", self.first, "--dead", "--for", "60s", "--dry-run", *self.admin).stdout
        self.assertRegex(plan, rf"^plan: backend {self.first} dead for 60s\n  - p: \d+ % of the keys get errors")
        plan = json.loads(self.drill("backend", self.first, "--dry-run", "-o", "json", *self.admin).stdout)
        self.assertAlmostEqual(plan["pools"][0]["keys_hit"], 0.5, delta=0.2)

        unasked = self.drill("backend", self.first, *self.admin, code=2)
        self.assertIn("--yes", unasked.stderr)
        self.assertEqual(unasked.stdout, "")
        code, screen = self.on_terminal(b"\n", "backend", self.first, *self.admin)
        self.assertEqual(code, 1, screen)
        self.assertIn("do it? [y/N]", screen)

        both = [one.address for one in self.servers]
        self.assertIn("no backend would be left", self.drill("backend", *both, "-y", *self.admin, code=1).stderr)
        self.drill("backend", *both, "--dry-run", "--allow-outage", *self.admin)
        self.assertIn(
            f'did you mean "{self.first}"', self.drill("backend", self.first + "x", "-y", *self.admin, code=1).stderr
        )
        self.assertIn("no [cluster]", self.drill("leader", "-y", *self.admin, code=1).stderr)
        self.drill("backend", self.first, "-y", "--out", "/dev/null/x", *self.admin, code=1)
        self.assertEqual(self.drill("list", *self.admin).stdout, "")

    def test_mistakes_have_their_exit_codes(self):
        for words in (["--dead", "--frozen"], ["--for", "60"], ["--flaky", "0%"], ["--abort-if", "errors"]):
            self.drill("backend", "h:1", *words, code=2)
        self.drill("cut", "a,b", "a", code=2)
        self.assertIn('did you mean "backend"', self.drill("bakend", code=2).stderr)
        self.write("d.toml", '[[step]]\nzone = "x"\nfrozn = true\n')
        self.assertIn(
            'd.toml:3:1: error: unknown key "frozn" in [[step]]; did you mean "frozen"?',
            self.drill("run", "d.toml", code=3).stderr,
        )
        self.write("d.toml", '[[step]]\nzone = "x"\n')
        self.drill("run", "d.toml", "--endpoint", "redis://h:1", code=2)
        nobody = f"{HOST}:{free_port()}"
        self.drill("run", "d.toml", "--admin", nobody, code=4)
        self.write("d.toml", '[[step]]\nrun = "touch ran"\n')
        self.drill("run", "d.toml", "--endpoint", "http://h", "--dry-run", code=2)
        self.drill("run", "d.toml", "--endpoint", f"redis://{nobody}", "--yes", code=4)
        self.assertFalse(os.path.exists(self.path("ran")))

    @slow
    def test_a_drill_comes_from_standard_input_and_standard_output_gets_only_the_report(self):
        self.cache()
        steps = f'[[step]]\nbackend = "{self.first}"\nslow = "1ms"\nfor = "100ms"\n'
        command = harness.QUORATE, "drill", "run", "-", "--out", "-", *QUICK, *LENIENT, *self.admin
        before = os.listdir(self.folder)

        def printed(*words):
            return self.ok(harness.run(*command, *words, stdin=steps, env=self.env, cwd=self.folder))

        self.assertEqual(json.loads(printed())["number"], 1)
        self.assertEqual(printed("--markdown", "-"), self.drill("show", 2, "-o", "markdown", *self.admin).stdout)
        ElementTree.fromstring(printed("--junit", "-"))
        self.assertEqual((printed("--dry-run"), os.listdir(self.folder)), ("", before))
        self.drill("leader", "--junit", "-", "--markdown", "-", code=2)
        full = harness.run("sh", "-c", '"$@" > /dev/full', "sh", *command, stdin=steps, env=self.env)
        self.assertEqual((full.returncode, "cannot write to standard output" in full.stderr), (1, True))

    @slow
    def test_a_drill_reports_is_kept_and_can_be_repeated(self):
        self.cache()
        code, screen = self.on_terminal(
            b"y\n",
            "backend",
            self.first,
            "--for",
            "1500ms",
            "--warm-up",
            "300ms",
            "--out",
            "reports",
            "--junit",
            "junit.xml",
            "--markdown",
            "drill.md",
            *self.admin,
        )
        self.assertEqual(code, 0, screen)
        self.assertRegex(screen, r"\x1b\[2A\x1b\[J +[\d.]+ s  fault, \d s left\r\n +canaries: \d+ sent")
        self.assertIn("PASSED", screen)
        self.assertIn("quorate drill repeat 1", screen)
        report = json.loads(self.text_of("reports/drill-1.json"))
        found = report["pools"][0]["canaries"]
        self.assertGreater(found["errors"], 0)
        self.assertEqual(found["lost"], 0)
        self.assertEqual(report["windows"][0]["ended_ms"] - report["windows"][0]["began_ms"], 1500)
        self.assertIn(self.first, self.text_of("reports/drill-1.html"))
        self.assertIn(self.first, self.text_of("drill.md"))
        self.assertTrue(ElementTree.parse(self.path("junit.xml")).findall(".//testcase"))

        self.assertEqual(json.loads(self.drill("show", "1", "-o", "json", *self.admin).stdout), report)
        self.assertIn("PASSED", self.drill("show", "1", *self.admin).stdout)
        self.drill("show", "7", *self.admin, code=1)
        again = self.report("repeat", "1", "--max-errors", "0%", *self.admin, code=6)
        self.assertEqual((again["title"], again["verdict"], again["earlier"]["number"]), (report["title"], "failed", 1))
        self.assertRegex(self.drill("list", *self.admin).stdout, r"^2\tfailed\t.*\n1\tpassed\t")

    @slow
    def test_each_pool_that_is_hit_gets_canaries_also_on_a_unix_socket(self):
        redis, memcached = self.redis(), self.memcached()
        proxy = self.quorate(
            {
                "r": {"backends": [redis.address], "listen": f"unix:{self.path('r.sock')}"},
                "m": {"backends": [memcached.address], "protocol": "memcached"},
                "untouched": {"backends": [self.redis().address]},
            },
            workers=1,
        )
        report = self.report(
            "backend", redis.address, memcached.address, "--slow", "20ms", "--for", "500ms", *LENIENT, *admins(proxy)
        )
        self.assertEqual(
            {pool["name"]: pool["canaries"]["acknowledged"] > 0 for pool in report["pools"]}, {"r": True, "m": True}
        )

    @slow
    def test_abort_if_ends_the_fault_at_once_and_no_earlier_report_is_replaced(self):
        self.cache()
        self.write("drill-1.json", "of another fleet")
        report = self.report(
            "backend",
            self.first,
            "--for",
            "1h",
            "--abort-if",
            "lost > 0",
            "--abort-if",
            "errors > 1%",
            *self.admin,
            code=6,
        )
        self.assertIn("errors > 1%", report["aborted"])
        self.assertEqual(self.text_of("drill-1.json"), "of another fleet")
        self.assertEqual(json.loads(self.text_of("drill-1-2.json")), report)
        wait_until(self.serves_first, "the fault to be over")

    @slow
    def test_signals_and_drill_stop_end_the_fault_and_the_drill_still_reports(self):
        self.cache()
        for way, words in ((signal.SIGINT, "Ctrl-C"), (signal.SIGTERM, "SIGTERM"), (None, "stopped by")):
            drill = self.begin("backend", self.first, "--for", "1h", *self.admin)
            self.assertIn("still runs", self.drill("backend", self.first, "-y", *self.admin, code=1).stderr)
            if way is None:
                self.assertIn("has ended", self.drill("stop", *self.admin).stdout)
            else:
                drill.child.signal(way)
            code, report = drill.result()
            self.assertEqual((code, report["verdict"]), (1, "aborted"), drill.child.log())
            self.assertIn(words, report["aborted"])
            self.assertEqual(report["pools"][0]["canaries"]["unchecked"], 0)
            self.assertIsNone(self.proxy.status()["drill"])
            wait_until(self.serves_first, "the fault to be over")
        self.assertEqual(self.drill("stop", *self.admin).stdout, "no drill runs\n")

    def test_each_step_is_checked_again_before_it_begins(self):
        self.cache()
        self.write(
            "d.toml",
            f"""[[step]]
run = "until test -e go; do sleep 0.05; done"
for = "1ms"
timeout = "5m"
wait_until_healthy = false
[[step]]
backend = "{self.first}"
""",
        )
        drill = Running(self, ["run", "d.toml", *QUICK, "--recovery", "1ms", *self.admin]).wait_for("drill 1 began")
        self.servers[1].kill()
        wait_until(lambda: self.proxy.backend_state(self.servers[1].address) == "ejected", "the ejection")
        self.write("go", "")
        drill.wait_for("step 2: refused: p: no backend would be left")
        self.servers[1].start()
        code, report = drill.result()
        self.assertNotEqual(code, 0)
        self.assertEqual(len(report["windows"]), 1)

    @slow
    def test_repeat_never_runs_kept_commands_unasked(self):
        self.cache()
        self.write("d.toml", '[[step]]\nrun = "echo ran >> log"\nfor = "1ms"\n')
        self.report("run", "d.toml", *self.admin)
        self.assertIn('runs: "echo ran >> log"', self.drill("repeat", "1", "--yes", *self.admin, code=2).stderr)
        self.assertEqual(self.on_terminal(b"n\n", "repeat", "1", "--yes", *self.admin)[0], 1)
        self.assertEqual(self.text_of("log"), "ran\n")
        self.assertIn('run = "echo ran >> log"', self.drill("show", "1", "-o", "toml", *self.admin).stdout)


class Endpoints(DrillCommandTest):
    def with_commands(self, run, undo="echo undone >> log", more='for = "1h"'):
        """Returns the words of a drill with one step against a plain Redis."""
        self.write("log", "")
        self.write("d.toml", f"[[step]]\nrun = '{run}'\nundo = '{undo}'\n{more}\n")
        return ["run", "d.toml", "--endpoint", f"redis://:secret@{self.server.address}"]

    @slow
    def test_undo_runs_once_however_the_step_ends(self):
        self.server = self.redis("--requirepass", "secret")
        done = self.drill(*self.with_commands("echo noise", more='for = "1ms"'), *QUICK, "-o", "json")
        self.assertEqual(json.loads(done.stdout)["verdict"], "passed")
        self.assertNotIn("secret", done.stdout + done.stderr)
        self.assertEqual(self.text_of("log"), "undone\n")

        report = self.report(*self.with_commands("echo no such host >&2; exit 3"), code=1)
        self.assertIn("run exited with 3: no such host", report["aborted"])
        self.assertEqual(self.text_of("log"), "undone\n")

        report = self.report(
            *self.with_commands("sleep 600", "echo undone >> log; sleep 600", 'timeout = "1s"'), code=1
        )
        self.assertRegex(report["aborted"], "run did not end within 1s; undo .* may still be there")
        self.assertEqual(self.text_of("log"), "undone\n")

        drill = self.begin(*self.with_commands("true"))
        drill.child.signal(signal.SIGHUP if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN else signal.SIGTERM)
        self.assertEqual(drill.result()[0], 1)
        self.assertEqual(self.text_of("log"), "undone\n")

    def test_undo_runs_after_kill_9_and_an_unfinished_run_is_ended_first(self):
        self.server = self.redis("--requirepass", "secret")
        drill = Running(
            self, [*self.with_commands("sleep 0.2; echo $$ > pid; exec sleep 600", more='timeout = "5m"'), *QUICK]
        )
        pid = int(wait_until(lambda: self.text_of("pid"), "run to begin"))
        drill.child.kill()
        wait_until(lambda: self.text_of("log") == "undone\n", "undo")

        def has_ended():
            try:
                with open(f"/proc/{pid}/stat") as file:
                    return ") Z" in file.read()
            except OSError:
                return True

        wait_until(has_ended, "run to end")

    def test_ctrl_z_stops_nothing_and_the_third_ctrl_c_leaves_undo_to_finish_alone(self):
        self.server = self.redis("--requirepass", "secret")
        undo = "echo undoing >> log; until test -e go; do sleep 0.05; done; echo undone >> log"
        drill = self.begin(*self.with_commands("true", undo, 'for = "1h"\ntimeout = "5m"'))
        self.addCleanup(self.write, "go", "")
        drill.child.signal(signal.SIGTSTP)
        drill.child.signal(signal.SIGINT)
        wait_until(lambda: self.text_of("log"), "undo to begin")
        wait_until(lambda: drill.child.signal(signal.SIGINT) or not drill.child.runs(), "the command to end")
        self.assertEqual(drill.result(), (-signal.SIGINT, None))
        self.write("go", "")
        wait_until(lambda: self.text_of("log") == "undoing\nundone\n", "undo to end")

    @slow
    def test_the_writes_that_a_sentinel_failover_loses_are_found(self):
        primary = self.redis("--repl-diskless-sync-delay", "0")
        replica = self.redis("--replicaof", HOST, str(primary.port), "--replica-announce-ip", HOST)
        with Resp(replica.address) as client:
            wait_until(lambda: b"link_status:up" in client.ask("INFO", "replication"), "the replica")
        port = free_port()
        config = self.write(
            "sentinel.conf",
            f"""bind {HOST}
port {port}
dir {self.folder}
sentinel monitor main {HOST} {primary.port} 1
sentinel down-after-milliseconds main {int(1000 * harness.TIME_FACTOR)}
sentinel failover-timeout main 5000
""",
        )
        sentinel = harness.Server(self, ["redis-server", config, "--sentinel"], f"{HOST}:{port}").start()
        with Resp(sentinel.address) as asked:
            wait_until(
                lambda: b"ok" in (asked.ask("SENTINEL", "REPLICAS", "main") or [[b""]])[0],
                "the sentinel to know the replica",
                40,
            )
        # The primary takes writes without its replica, and then dies.
        self.write(
            "d.toml",
            f"""[[step]]
name = "the primary dies"
run = '''set -e
ask() {{ redis-cli -h {HOST} -p {primary.port} "$@"; }}
changes() {{ ask info persistence | tr -d '\\r' | sed -n 's/^rdb_changes_since_last_save://p'; }}
ask acl setuser default -psync -sync
ask client kill type replica
enough=$(($(changes) + 50))
while test "$(changes)" -lt $enough; do sleep 0.05; done
kill -9 {primary.child.pid}'''
for = "1ms"
""",
        )
        report = self.report("run", "d.toml", "--endpoint", f"redis+sentinel://{sentinel.address}/main", code=6)
        found = report["pools"][0]["canaries"]
        self.assertGreater(found["lost"], 0)
        self.assertTrue(found["lost_writes"])
        self.assertIsNotNone(report["healthy_after_ms"])


if __name__ == "__main__":
    harness.main()

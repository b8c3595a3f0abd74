"""What an operator tries first: the forms of the command line, the question before keys move, the
end of a drain, and the way back from a cluster to its file."""

import json
import os
import pty
import re
import subprocess

from harness import QUORATE, TIME_FACTOR, main, run, slow, wait_until
from harness.cluster import ClusterTest


class FirstTries(ClusterTest):
    def cli(self, proxy, *words):
        return run(QUORATE, *words, env=dict(self.env, QUORATE_ADMIN=proxy.admin))

    def placement(self, proxy):
        done = self.cli(proxy, "ring", "where", *range(1000), "-o", "json")
        return {one["key"]: one["address"] for one in json.loads(self.ok(done))}

    def on_terminal(self, proxy, typed, *words):
        """Returns all that the command prints."""
        ours, theirs = pty.openpty()
        os.write(ours, typed.encode())
        subprocess.run(
            [QUORATE, *words, "--admin", proxy.admin],
            stdin=theirs,
            stdout=theirs,
            stderr=theirs,
            env=self.env,
            timeout=60 * TIME_FACTOR,
            check=False,
        )
        os.write(theirs, b"END")
        text = ""
        while not text.endswith("END"):
            text += os.read(ours, 65536).decode()
        os.close(ours)
        os.close(theirs)
        return text

    def test_run_and_check_take_the_file_in_both_forms_and_have_a_default(self):
        broken = self.write("broken.toml", "wokers = 1\n")
        for command in ("run", "check"):
            for words in ([broken], ["--config", broken], ["-c", broken]):
                self.assertIn('did you mean "workers"', run(QUORATE, command, *words).stderr)
            self.assertIn("/etc/quorate/quorate.toml", run(QUORATE, command, "--help").stdout)

    def test_the_environment_names_the_proxy_unless_the_option_does(self):
        proxy, _ = self.redis_pool(1, probe_interval="700ms")
        for words in (["status"], ["top"], ["reload"], ["ring", "show"], ["drill", "list"]):
            self.ok(self.cli(proxy, *words))
        self.assertEqual(self.cli(proxy, "status", "--admin", "127.0.0.1:1").returncode, 4)
        table = self.on_terminal(proxy, "", "pool", "list")
        self.assertRegex(table, "700ms +200ms +3 +2")
        self.assertLessEqual(max(map(len, table.splitlines())), 120)

    def test_backend_add_shows_what_moves_and_asks(self):
        proxy, _ = self.redis_pool(2)
        new = self.redis().address
        self.assertEqual(self.cli(proxy, "backend", "add", new).returncode, 2)
        self.assertRegex(
            self.on_terminal(proxy, "n\n", "backend", "add", new), r"(?s)moves [\d.]+ % of the keys.*do it\?"
        )
        self.assertIsNone(proxy.backend_state(new))
        self.on_terminal(proxy, "y\n", "backend", "add", new)
        wait_until(lambda: proxy.backend_state(new) == "up", "the new backend")

    @slow
    def test_a_backend_that_comes_in_steps_takes_keys_only_for_itself_and_ends_like_any_other(self):
        old = [{"address": self.redis().address, "weight": weight} for weight in (1, 2)]
        new = self.redis().address
        (member,) = self.found("a", {"backends": old})
        proxy = member.proxy
        before = self.placement(proxy)
        self.assertRegex(
            self.ok(member.cli("backend", "add", new, "--over", "1h", "--dry-run")), r"(?s)in 10 steps.*moves 2\d"
        )
        self.assertIsNone(proxy.backend_state(new))
        slow = self.spawn(
            [QUORATE, "backend", "add", new, "--over", "1h", "--yes", "--admin", proxy.admin],
            self.path("add.log"),
            env=self.env,
        )
        wait_until(lambda: proxy.backend_state(new) == "up", "the first step")
        slow.kill()
        moved = [address for key, address in self.placement(proxy).items() if address != before[key]]
        self.assertEqual(set(moved), {new})
        self.assertLess(len(moved), 80)  # a tenth of its weight is 3 % of the keys, and all of it is 25 %

        steps = self.ok(member.cli("backend", "add", new, "--over", "100ms", "--yes"))
        self.assertEqual(re.findall(r"has (\d+) %", steps), [str(10 * step) for step in range(1, 11)])
        self.assertEqual(self.placement(proxy), self.placement(self.quorate({"p": {"backends": [*old, new]}})))
        self.assertEqual([one["weight"] for one in proxy.status()["pools"][0]["backends"]], [1, 2, 1])
        self.assertIn("already exists", member.cli("backend", "add", new, "--over", "1s", "--yes").stderr)

    @slow
    def test_a_drain_ends_with_the_word_that_the_server_may_stop(self):
        servers = [self.redis() for _ in range(8)]
        addresses = [server.address for server in servers]
        self.other_pools = {
            "cache": {"backends": addresses[4:6]},
            "shard": {"consistency": "async", "backends": [addresses[6:]]},
        }
        (member,) = self.found("a", {"consistency": "quorum", "backends": addresses[:4]})
        wait_until(lambda: all(pool["healthy"] for pool in member.proxy.status()["pools"]), "healthy pools", 40)
        for server in (servers[0], servers[4], servers[6]):
            self.assertIn(
                f"{server.address} is drained (safe to stop)",
                member.cli("backend", "drain", server.address, "--yes").stderr,
            )
            server.kill()
        self.assertEqual(self.ok(member.cli("backend", "list")).count("drained (safe to stop)"), 3)
        self.assertEqual(member.proxy.metric("quorate_backend_draining"), 3)

    @slow
    def test_the_exported_pools_end_the_warnings_about_the_file(self):
        addresses = [self.redis().address for _ in range(8)]
        self.other_pools = {
            "cache": {
                "backends": addresses[3:4],
                "distribution": "ketama",
                "hash": "md5",
                "hash_tag": "",
                "rule": [{"prefix": "safe:", "pool": "p"}],
            },
            "shard": {"consistency": "async", "backends": [addresses[5:7]]},
        }
        (member,) = self.found("a", {"consistency": "quorum", "backends": addresses[:3]})
        self.ok(
            member.cli(
                "backend", "add", addresses[4], "-p", "cache", "--weight", "3", "--zone", "z", "--name", "n", "-y"
            )
        )
        self.ok(member.cli("pool", "set", "-p", "cache", "--on-eject", "rehash", "--readmit-after", "4", "-y"))
        self.ok(member.cli("backend", "add", addresses[7], "-p", "shard", "--shard", addresses[5], "-y"))
        self.ok(member.cli("backend", "remove", addresses[5], "-y"))
        warnings = member.cli("status").stderr
        self.assertEqual((warnings.count("quorate pool export"), warnings.count(member.config)), (1, 1))
        self.assertEqual(member.cli("pool", "export", "-p", "none").returncode, 1)

        exported = self.ok(member.cli("pool", "export"))
        with open(member.config) as file:
            head = file.read().split("[pool.")[0]
        self.write(member.config, head + exported)
        self.assertEqual(member.cli("reload").stderr.replace("no changes\n", ""), "")
        self.assertNotIn("differences", member.member_status())

    def test_check_warns_when_the_loss_of_one_zone_would_stop_keys(self):
        def warnings(consistency, *zones, **keys):
            backends = [
                {"address": f"10.0.0.{number}:6379", "zone": zone} for number, zone in enumerate("".join(zones))
            ]
            if consistency == "async":
                backends = [backends[:2], backends[2:]]
            member = self.member("a", {"consistency": consistency, "backends": backends, **keys}, join=["127.0.0.1:1"])
            done = run(QUORATE, "check", member.config)
            self.ok(done)
            return done.stderr.count("the loss of that zone")

        self.assertEqual([warnings("quorum", zones) for zones in ("xxy", "xxxyyy", "xyz", "xxx")], [1, 1, 0, 0])
        self.assertEqual([warnings("quorum", zones, replicas=5) for zones in ("xxxyz", "xxyyz")], [1, 0])
        self.assertEqual([warnings("async", *zones) for zones in (("xx", "xy"), ("xy", "xy"))], [1, 0])


if __name__ == "__main__":
    main()

"""What the tests of `quorate diff` and `quorate apply` share, and the test of random pairs of files."""

import copy
import json
import random
from collections import Counter as Tally

from harness import QUORATE, run, wait_until
from harness.counting_load import Counter
from harness.resp import Resp
from harness.shards import ShardsTest
from harness.threads import stop_all
from migration.migrations import MigrationTest

KEYS = [f"key:{number}" for number in range(300)]
NO_LEADER = 5
PASSWORD = "the password of the servers"


class ApplyTest(ShardsTest):
    TIMES = MigrationTest.TIMES

    def fill(self, proxy, pool="p", keys=KEYS):
        def works():
            with Resp(proxy.address(pool)) as client:
                return set(client.ask_all([("SET", key, key) for key in keys])) == {b"OK"}

        wait_until(works, "the keys to be written")

    def found_keys(self, proxy, pool="p", keys=KEYS):
        with Resp(proxy.address(pool)) as client:
            return sum(
                value == key.encode() for key, value in zip(keys, client.ask_all([("GET", key) for key in keys]))
            )

    def edit(self, members, pool="p", **keys):
        for member in members:
            member.pools[pool].update(keys)
            member.write_config()

    def applied(self, member, *flags):
        """Returns the commands of an `apply` that must succeed, and leave nothing to do."""
        result = json.loads(self.ok(member.cli("apply", member.config, "--yes", "-o", "json", *flags)))
        diff = member.cli("diff", member.config)
        self.assertEqual((diff.returncode, diff.stdout), (0, ""), diff.stderr)
        self.assertEqual(self.ok(member.cli("apply", member.config)), "nothing to do\n")
        return [step["command"].removeprefix("quorate ") for step in result["steps"]]

    def refused(self, member, *flags):
        """Returns the complaint of an `apply` that must change nothing."""
        before = self.definitions(member)
        done = member.cli("apply", member.config, "--yes", *flags)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertIn("nothing was changed", done.stderr)
        self.assertEqual(self.definitions(member), before)
        return done.stderr

    def definitions(self, member):
        return [line for line in self.ok(member.cli("pool", "export")).splitlines() if not line.startswith("#")]

    @staticmethod
    def drift(proxy):
        return next((one for one in proxy.status()["incidents"]["active"] if one["kind"] == "drift"), None)


class RandomFiles(ApplyTest):
    """Takes a cluster under checked load from one random file to the next. The servers have a password,
    which each proxy knows only from the entries of its file."""

    def new_server(self):
        server = self.shard_server("--requirepass", PASSWORD)
        self.servers[server.address] = server
        return server.address

    def random_pool(self, old):
        """Returns a pool that shares some servers with `old`. Its "shards" are (weight, addresses)."""
        draw = self.random
        if old and draw.random() < 0.1:
            is_quorum = old["consistency"] != "quorum"
        else:
            is_quorum = old["consistency"] == "quorum" if old else draw.random() < 0.2
        consistency = "quorum" if is_quorum else draw.choice(["none", "async", "all"])
        shards = [(weight, list(servers)) for weight, servers in (old["shards"] if old else []) if draw.random() < 0.75]
        count = draw.randint(3, 4) if is_quorum else draw.randint(1, 3)
        dropped, shards = shards[count:], shards[:count]
        shards += [(1, [self.new_server()]) for _ in range(count - len(shards))]
        for i, (weight, servers) in enumerate(shards):
            copies = draw.randint(1, 3) if consistency in ("async", "all") else 1
            if copies > 1 and dropped and draw.random() < 0.5:
                servers.append(dropped.pop()[1][0])
            draw.shuffle(servers)
            servers = servers[: draw.randint(1, copies)]
            servers += [self.new_server() for _ in range(copies - len(servers))]
            shards[i] = (draw.randint(1, 3) if draw.random() < 0.3 else weight, servers)
        draw.shuffle(shards)
        rules = [
            {"prefix": prefix, "consistency": draw.choice(["async", "all"])}
            for prefix in ("key:1", "count-")
            if consistency in ("async", "all") and draw.random() < 0.3
        ]
        return {
            "consistency": consistency,
            "shards": shards,
            "rule": rules,
            "readmit_after": draw.randint(1, 3),
            "min_up": draw.randint(1, count),
            "zone": draw.choice(["", "", "z"]),
            "points": 160 if is_quorum or draw.random() < 0.8 else 100,
        }

    @staticmethod
    def settings_of(pool):
        def entry(address, weight):
            return {"address": address, "password": PASSWORD, "weight": weight, "zone": pool["zone"]}

        lists = [[entry(address, weight) for address in servers] for weight, servers in pool["shards"]]
        return {
            "backends": [one if len(one) > 1 else one[0] for one in lists],
            **{key: value for key, value in pool.items() if key not in ("shards", "zone")},
        }

    def stop_unused_servers(self, pool):
        used = {address for _, servers in pool["shards"] for address in servers}
        for address in self.servers.keys() - used:
            self.servers.pop(address).kill()

    def put(self, members, pool):
        self.edit(members, **self.settings_of(pool))
        for member in members[1:]:
            self.ok(member.proxy.reload())

    def run_seed(self, seed, files, names):
        """Returns how many files were applied, and how many refused."""
        self.random = random.Random(seed)
        self.servers = {}
        pool = self.random_pool(None)
        members = self.found(names, {**self.settings_of(pool), "connect_timeout": "2s", "request_timeout": "20s"})
        self.fill(members[0].proxy)
        wait_until(
            lambda: all(one["healthy"] for one in members[0].proxy.status()["pools"]), "the pool to be whole", 60
        )
        counters = [Counter(member.proxy.address(), False) for member in members]
        self.addCleanup(stop_all, counters)
        outcomes = Tally()
        for _ in range(files):
            wanted = self.random_pool(copy.deepcopy(pool))
            self.random.shuffle(members)
            self.put(members, wanted)
            story = f"seed {seed}: from {pool} to {wanted}"
            before = self.definitions(members[0])
            for _ in range(3):  # a busy machine can cost the cluster its leader, and then the operator repeats
                done = run(QUORATE, "apply", "--yes", "--admin", members[0].admin, env=self.env, timeout=300)
                story += f"\n{done.stdout}{done.stderr}"
                if done.returncode != NO_LEADER and "it is not known whether" not in done.stderr:
                    break
                self.leader(members)
            if done.returncode == 0:
                pool = wanted
                self.assertEqual(pool["consistency"] == "quorum", 'consistency = "quorum"' in before, story)
            else:
                self.assertRegex(
                    done.stderr, r'(to or from "quorum"|to another shard, with a copy).*\n.*nothing was changed', story
                )
                self.assertEqual(self.definitions(members[0]), before, story)
                self.put(members, pool)
            outcomes["applied" if done.returncode == 0 else "refused"] += 1
            for member in members:
                wait_until(lambda: member.cli("diff").returncode == 0 and not self.drift(member.proxy), story)
            self.stop_unused_servers(pool)
            goals = [counter.rounds + 3 for counter in counters]
            wait_until(lambda: all(one.problem or one.rounds >= goal for one, goal in zip(counters, goals)), story)
            self.assertEqual([one.problem for one in counters if one.problem], [], story)
            self.assertEqual(self.found_keys(members[-1].proxy), len(KEYS), story)
        return outcomes

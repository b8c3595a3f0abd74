"""`make soak ONLY=helm-upgrades`: upgrades and rollbacks of the chart in lab.py, under load."""

import base64
import operator
import os
import re

from deployment.charts import CHART, LOGIN_KEYS
from deployment.lab_cases import PROXIES, ROLL, LabTest
from deployment.machine import quorate_image
from harness import main
from harness.resp import Resp


class Upgrades(LabTest):
    def test_a_release_gets_a_shard_and_new_pods_and_keeps_every_key(self):
        self.install()
        self.start_writer()
        sidecars = self.start_sidecars()
        done = self.quorate("pool", "set", "--consistency", "async", "--yes", pod=sidecars[0])
        self.assertNotEqual(done.returncode, 0)
        server = self.pool()["shards"][0]["primary"]
        done = self.quorate("backend", "eject", server, "--yes", pod=self.primary(), container="agent")
        self.assertIn("agent has the role drain", done.stderr)
        self.put_secret("quorate-agent", {"token": os.urandom(16).hex()})  # for the drains below

        self.upgrade("shards=2")
        self.assertGreater(self.pool()["last_migration"]["keys_copied"], 50)
        self.check_keys()
        self.await_all_well()

        first = set(self.uids().values())
        self.upgrade("servers.maxMemoryMiB=600")
        self.check_keys()
        self.upgrade("proxies.workers=1", "--wait")
        self.check_keys(stopped_proxies=3)
        self.assertEqual({name for name, uid in self.uids().items() if uid in first}, set(sidecars))
        self.assertEqual(self.pool()["failovers"]["count"], 0)
        self.await_all_well(*sidecars)
        self.must_helm("test", "quorate")

    def test_a_new_image_rolls_all_pods_at_once_while_a_shard_is_added(self):
        self.lab.load(quorate_image(self, "quorate:next"))
        self.must_helm("install", "quorate", CHART, "--wait")
        self.start_writer()
        self.upgrade("image.tag=next,shards=2")
        self.check_keys(stopped_proxies=3)
        self.assertEqual(self.pool()["failovers"]["count"], 0)

    def test_shards_leave_and_return_by_upgrades_and_rollbacks(self):
        self.install("shards=2")
        self.start_writer()
        self.upgrade("shards=1")
        self.check_keys()
        for revision, copies in (1, [2, 2]), (2, [2]):
            self.wait(lambda: ("quorate-shard-1-0" in self.uids()) == (revision == 2), "old pods to stop")
            self.must_helm("rollback", "quorate", revision)
            self.assertEqual(self.copies(), copies)
            self.check_keys()
        self.await_all_well()

    def test_the_mode_and_the_replicas_change_and_harmful_upgrades_are_refused(self):
        self.install("shards=2,consistency=none")
        self.start_writer()
        self.check_refused("shards=1,consistency=all", "Add servers in one upgrade")
        self.check_refused("consistency=quorum", "cannot change to or from")
        self.check_refused("protocol=memcached", "cannot change")
        self.check_refused("tls.enabled=true", "cannot change")
        self.check_refused("pool.busy_timout=1s", "did you mean")
        for values, copies in (
            ("consistency=async,replicasPerShard=2", 3),
            (f"consistency=all,replicasPerShard=1,{ROLL}", 2),
            ("consistency=none", 1),
        ):
            self.upgrade(values)
            self.assertEqual(self.copies(), [copies] * 2)
            self.check_keys()
        self.check_refused("consistency=all", "kubectl delete pvc data-quorate-shard-0-1")
        self.must_kubectl("delete", "pvc", "data-quorate-shard-0-1", "data-quorate-shard-1-1")
        self.upgrade("consistency=all")
        self.assertEqual(self.copies(), [2, 2])
        self.check_keys()

    def test_settings_of_the_servers_and_of_the_pool_change(self):
        self.install()
        self.start_writer()
        self.upgrade("servers.maxMemoryMiB=100,servers.redisConfig=maxmemory-policy allkeys-lru")
        self.check_keys()
        self.put_secret("keys", {"key": base64.b64encode(os.urandom(32)).decode()})
        self.upgrade("proxies.extraSecret=keys,pool.encrypt_keys[0]=${file:/run/secrets/extra/key}")
        self.upgrade("pool.encrypt_keys[0]=${file:/run/secrets/extra/key}", "--set-string", "pool.encrypt_prefixes={1}")
        self.assertEqual(self.pool()["policies"]["encrypt"], [{"prefix": "1", "stage": "strict"}])
        self.check_refused("pool.encrypt_prefixes={other}", "upgrade.allowPlaintext")
        self.check_keys(stopped_proxies=3)

    def test_the_proxies_grow_and_shrink_and_a_new_installation_finds_the_keys(self):
        self.install()
        self.start_writer()
        claims = "data-quorate-3", "data-quorate-4"
        for count in 5, 3, 5, 3:
            self.upgrade(f"proxies.count={count}")
            self.wait(lambda: self.voters() == count, f"{count} voters")
            self.await_all_well()
            if count == 3:
                refused = self.helm("upgrade", "quorate", CHART, "--reuse-values", "--set", "proxies.count=5")
                self.assertIn("kubectl delete pvc data-quorate-3", refused.stderr)
                self.must_kubectl("delete", "pvc", *claims)
        self.must_helm("uninstall", "quorate")
        self.wait(lambda: not self.uids(), "all pods to stop")
        self.install()
        self.check_keys(allows_errors=True)

    def test_a_rollback_ends_an_upgrade_whose_pods_cannot_start(self):
        self.install()
        self.start_writer()
        values = "shards=2,servers.resources.requests.cpu=1000"
        done = self.helm("upgrade", "quorate", CHART, "--reuse-values", "--timeout=1m", "--set", values)
        self.assertNotEqual(done.returncode, 0)
        self.assertNotEqual(self.helm("test", "quorate").returncode, 0)
        self.must_helm("rollback", "quorate", 1)
        self.assertEqual(self.copies(), [2])
        self.check_keys()


class Secrets(LabTest):
    def test_the_secrets_rotate_and_a_credential_is_expelled_without_a_restart(self):
        def put(first, second, readers):
            def loads():
                return [len(re.findall("has loaded|renewed", self.log(*one))) for one in readers]

            before = loads()
            self.put_secret("quorate-cluster", first | {f"second-{key}": value for key, value in second.items()})
            self.wait(lambda: all(map(operator.gt, loads(), before)), "the new files")
            self.check_keys()
            self.await_all_well(*sidecars)

        def log_in(user, password):
            client = self.enterContext(Resp(f"{self.address('quorate-shard-0-0')}:6379"))
            return client, client.ask("AUTH", user, password)

        def observers():
            return [one for one in self.status()["fleet"]["proxies"] if one["name"].startswith("application/")]

        self.install()
        self.start_writer()
        sidecars = self.start_sidecars()
        pods = self.uids()
        readers = [(f"quorate-shard-0-{n}", "agent") for n in range(2)] + [(pod, "quorate") for pod in PROXIES]
        old = {key: self.secret("quorate-cluster")[key] for key in (*LOGIN_KEYS, "secret", "observer.application")}
        new = {key: f"sidecar-{os.urandom(16).hex()}" for key in old}
        intruder, _ = log_in(old["sidecar-user"], old["sidecar-password"])
        self.assertIn(b"NOPERM", intruder.ask("CONFIG", "GET", "*"))

        put(old, new, readers)
        put(new, old, readers + [(pod, "quorate") for pod in sidecars])
        put(new, new, readers)
        self.assertTrue(intruder.at_end())
        self.assertIn(b"WRONGPASS", log_in("default", old["server-password"])[1])
        self.assertNotIn("has been removed", self.log("quorate-0"))
        self.assertLessEqual(self.uids().items(), pods.items())

        self.upgrade("servers.maxMemoryMiB=600")  # each server restarts, and each becomes a replica
        self.assertLessEqual(new.items(), self.secret("quorate-cluster").items())
        self.check_keys()

        self.writers[1].connect = self.writers[0].connect  # the checks read its keys through the Service
        self.writers[1].stop()
        self.wait(lambda: len(observers()) == 2, "the stats of the sidecars")
        self.upgrade("sidecar.credentials={shop}")
        self.wait(lambda: not observers(), "the sidecars to be expelled")
        self.check_keys()
        self.assertEqual(self.uids()["quorate-0"], pods["quorate-0"])


if __name__ == "__main__":
    main()

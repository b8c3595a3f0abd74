"""conf/compose: docker-compose accepts the file, and its services run as processes (compose.py). Grafana does not run."""

import json
import os
import signal
import urllib.request

import yaml

from deployment.compose import GATEWAY, Compose
from deployment.packages import PackageTest, read
from harness import SOURCE, listens, main, slow, wait_until
from harness.resp import Resp

KEYS = [f"k{i}" for i in range(100)]


class Services(PackageTest):
    def ask(self, *words):
        """Returns the reply at the clients' address, or None."""
        try:
            with Resp(f"{self.compose.addresses['redis']}:6379") as client:
                return client.ask_all([("AUTH", self.password), words])[1]
        except (OSError, EOFError):
            return None

    def prometheus(self, path):
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://{self.compose.addresses['prometheus']}:9090/api/v1/{path}", timeout=30
            ) as page:
                return json.load(page)["data"]
        except OSError:
            return {}

    def wait_for_replicas(self):
        wait_until(
            lambda: self.compose.exec("quorate-2", "quorate", "backend", "list").stdout.count("in-sync") == 2,
            "both replicas",
            60,
        )

    def check_grafana(self, service):
        files = {one["target"]: read(one["source"]) for one in service["volumes"] if one["type"] == "bind"}
        (source,) = yaml.safe_load(files["/etc/grafana/provisioning/datasources/quorate.yml"])["datasources"]
        host, port = source["url"].removeprefix("http://").split(":")
        self.assertTrue(listens(f"{self.compose.addresses[host]}:{port}"))
        (provider,) = yaml.safe_load(files["/etc/grafana/provisioning/dashboards/quorate.yml"])["providers"]
        home = service["environment"]["GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH"]
        self.assertEqual(
            (os.path.dirname(home), json.loads(files[home])["uid"]), (provider["options"]["path"], "quorate")
        )
        self.assertTrue(self.compose.run("secrets", "cat", service["environment"]["GF_SECURITY_ADMIN_PASSWORD__FILE"]))

    @slow
    def test_the_keys_survive_a_primary_and_a_proxy_and_then_all_containers(self):
        compose = self.compose = Compose(self, f"{SOURCE}/conf/compose/compose.yaml")
        self.assertEqual(compose.services["quorate-1"]["image"], f"quorate:{self.version()}")
        self.assertEqual(
            {port["host_ip"] for one in compose.services.values() for port in one.get("ports", ())}, {"127.0.0.1"}
        )
        compose.up("prometheus")
        compose.up("redis")
        self.password = "wrong"
        self.assertIn(b"NOAUTH", wait_until(lambda: self.ask("GET", "k"), "HAProxy"))
        self.password = compose.run("secrets", "cat", "/secrets/password")
        self.assertNotEqual(compose.exec("redis-1a", "cat", "/secrets/cluster").returncode, 0)
        self.wait_for_replicas()
        self.assertEqual(self.ask("MSET", *sorted(KEYS * 2)), b"OK")
        self.assertIn(f" addr={GATEWAY}:".encode(), self.ask("CLIENT", "INFO"))
        self.assertEqual(compose.exec("quorate-1", "quorate", "diff").returncode, 0)

        compose.stop("redis-1a", "quorate-1", number=signal.SIGKILL)
        wait_until(lambda: self.ask("EXISTS", *KEYS) == 100, "the failover", 60)
        wait_until(lambda: self.ask("MSET", *[word for key in KEYS for word in (key, "new")]) == b"OK", "a write")
        compose.up("quorate-1")
        self.wait_for_replicas()
        wait_until(
            lambda: len(self.prometheus("query?query=count_over_time(quorate_build_info[1h])").get("result", ())) == 3,
            "the metrics",
            60,
        )
        self.assertTrue(self.prometheus("rules")["groups"])
        self.check_grafana(compose.services["grafana"])

        for kind in "quorate-", "redis-":
            compose.stop(*[name for name in compose.children if name.startswith(kind)])
        compose.up("quorate-1", "quorate-2", "quorate-3")
        wait_until(lambda: self.ask("MGET", *KEYS) == [b"new"] * 100, "the keys after a restart", 60)
        self.wait_for_replicas()


if __name__ == "__main__":
    main()

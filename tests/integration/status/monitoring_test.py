"""The dashboard, the alert rules, the runbook and the list of metrics, against a real Prometheus and real proxies."""

import glob
import json
import os
import re
import urllib.parse
import urllib.request

import redis
import yaml

from harness import (
    HOST,
    QUORATE,
    SOURCE,
    TIME_FACTOR,
    Test,
    connect,
    free_port,
    listens,
    main,
    run,
    slow,
    tls_listener,
    wait_until,
)
from harness.certificates import Authority
from harness.cluster import ClusterTest

CONF = os.path.join(SOURCE, "conf")
RUNBOOK = os.path.join(SOURCE, "docs", "operating", "runbook")
ALERTS = os.path.join(CONF, "prometheus", "alerts.yml")
ALERT_TESTS = os.path.join(os.path.dirname(__file__), "alerts_test.yml")
REFERENCE = os.path.join(SOURCE, "docs", "reference", "metrics.md")
PAGES = glob.glob(os.path.join(RUNBOOK, "*.md"))


def read(*path):
    with open(os.path.join(*path)) as file:
        return file.read()


RULES = [rule for group in yaml.safe_load(read(ALERTS))["groups"] for rule in group["rules"]]
ALERT_RULES = {rule["alert"]: rule for rule in RULES if "alert" in rule}


class Files(Test):
    @slow
    def test_each_alert_has_a_unit_test_in_which_it_is_silent_and_then_fires(self):
        done = run("promtool", "test", "rules", ALERT_TESTS)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        tested = {
            (case["alertname"], bool(case["exp_alerts"]))
            for test in yaml.safe_load(read(ALERT_TESTS))["tests"]
            for case in test["alert_rule_test"]
        }
        self.assertEqual(tested, {(name, fires) for name in ALERT_RULES for fires in (False, True)})

    def test_each_alert_links_to_its_page_and_the_links_of_the_pages_lead_somewhere(self):
        self.assertEqual(
            {os.path.basename(page) for page in PAGES},
            {"README.md", "CompromisedPod.md", *(f"{name}.md" for name in ALERT_RULES)},
        )
        for name, rule in ALERT_RULES.items():
            self.assertTrue(rule["annotations"]["runbook_url"].endswith(f"/runbook/{name}.md"), name)
            self.assertEqual(
                re.findall(r"^## (.*)", read(RUNBOOK, f"{name}.md"), re.M),
                ["What it means", "What to look at", "What to do"],
            )
            self.assertIn(
                f"({name}.md) | {rule['labels']['severity']} | {rule.get('for', 'at once')} |",
                read(RUNBOOK, "README.md"),
            )
        for page in PAGES:
            for target in re.findall(r"\]\(([^)#]+)", read(page)):
                self.assertTrue(os.path.exists(os.path.join(RUNBOOK, target)), f"{page}: {target}")

    def test_the_commands_of_the_runbook_exist_with_their_options(self):
        commands = {found for page in PAGES for found in re.findall(r"(?:^ {4,}|`)quorate ([^`\n]+)", read(page), re.M)}
        self.assertGreater(len(commands), 15)
        for command in commands:
            verbs = re.match(r"[a-z][a-z-]*( [a-z][a-z-]*)*", command)[0]
            text = run(QUORATE, *verbs.split(), "--help").stdout
            self.assertRegex(text, rf"Usage: quorate {verbs}\b")
            for option in re.findall(r"--[a-z-]+", command):
                self.assertRegex(text, rf"{option}\b", command)


class Names(ClusterTest):
    def proxy_with_all_metrics(self):
        addresses = [self.redis().address for _ in range(5)]
        self.other_pools = {
            "shard": {
                "consistency": "async",
                "backends": [addresses[3:]],
                "compress_prefixes": [""],
                "lease_prefixes": ["l:"],
                "near_cache_prefixes": ["n:"],
            }
        }
        self.top = {"tls": {"site": Authority(self.folder).issue().profile()}}
        (voter,) = self.found("a", {"consistency": "quorum", "backends": addresses[:3]})
        wait_until(
            lambda: all(
                name in voter.get("/metrics")[1] for name in ("quorate_replication_slots", "quorate_shard_view")
            ),
            "both pools",
        )
        return voter

    def test_the_reference_lists_each_metric_with_its_type_and_labels(self):
        page = self.proxy_with_all_metrics().get("/metrics")[1]
        listed = {
            name: (kind, set(re.findall(r"\w+", labels)))
            for name, kind, labels in re.findall(r"^\| `(\w+)` \| (\w+) \|([^|]*)\|", read(REFERENCE), re.M)
        }
        types = dict(re.findall(r"^# TYPE (\w+) (\w+)", page, re.M))
        self.assertEqual(types, {name: kind for name, (kind, _) in listed.items()})
        for name, labels in re.findall(r"^(\w+?)(?:_sum)?(\{.*\})? ", page, re.M):
            if name in types:
                self.assertEqual(set(re.findall(r'[{,](\w+)="', labels)), listed[name][1], name)


class Scraped(ClusterTest):
    def ask(self, path, **arguments):
        url = f"http://{self.prometheus}/api/v1/{path}?{urllib.parse.urlencode(arguments)}"
        with urllib.request.urlopen(url, timeout=30 * TIME_FACTOR) as page:
            return json.load(page)["data"]

    def answers(self, query):
        return [one for one in self.ask("query", query=query)["result"] if one["value"][1] != "NaN"]

    def start_prometheus(self, members):
        self.prometheus = f"{HOST}:{free_port()}"
        config = self.write(
            "prometheus.yml",
            yaml.safe_dump(
                {
                    "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
                    "rule_files": [ALERTS],
                    "scrape_configs": [
                        {"job_name": "quorate", "static_configs": [{"targets": [one.admin for one in members]}]}
                    ],
                }
            ),
        )
        log = self.spawn(
            [
                "prometheus",
                "--config.file",
                config,
                "--storage.tsdb.path",
                self.path("tsdb"),
                "--web.listen-address",
                self.prometheus,
            ],
            self.path("prometheus.log"),
        ).log
        wait_until(lambda: "ready to receive" in log() and listens(self.prometheus), "Prometheus to start")

    @slow
    def test_prometheus_answers_each_panel_and_has_each_metric_of_the_rules_and_the_runbook(self):
        servers = [self.redis() for _ in range(7)]
        addresses = [server.address for server in servers]
        self.other_pools = {
            "shard": {"consistency": "async", "backends": [addresses[3:5]]},
            "cache": {
                "backends": addresses[5:],
                "compress_prefixes": ["k"],
                "lease_prefixes": ["l:"],
                "near_cache_prefixes": ["n:"],
            },
        }
        pool = {"consistency": "quorum", "backends": addresses[:3]}
        self.top = {"tls": {"site": Authority(self.folder).issue().profile()}}
        (voter,) = self.found("a", pool)
        secure = tls_listener("site")
        voter.pools["cache"]["listen"] = [voter.pools["cache"]["listen"], secure]
        voter.write_config()
        self.assertEqual(voter.proxy.reload().returncode, 0)
        observer = self.join("o", [voter], pool, role="observer")
        self.start_prometheus([voter, observer])
        redis.Redis(HOST, servers[5].port).config_set("maxmemory", 1)
        client = redis.Redis(*voter.proxy.host_and_port("cache"))

        def under_load(query):
            writes = client.pipeline(transaction=False)
            for number in range(20):
                writes.set(f"k{number}", "v")
            writes.get("n:1")
            writes.execute(raise_on_error=False)
            with connect(secure["address"]) as plain:
                plain.sendall(b"PING in plain text\r\n")
            return self.answers(query)

        dashboard = json.loads(read(CONF, "grafana", "quorate.json"))
        values = {"$job": "quorate", "$instance": ".*", "$pool": ".*", "$__rate_interval": "1m"}
        queries = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
        self.assertGreater(len(queries), 30)
        for variable in dashboard["templating"]["list"][1:]:
            selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
            queries.append(f"count by ({label}) ({selector}) unless on ({label}) vector(0)")
        for rule in RULES:  # each selector, with its labels
            queries += re.findall(
                r"\b(?<!cronjob:)(?:quorate_|process_|backend:|up\b)[\w:]*(?:\{[^}]*\})?", rule["expr"]
            )
        queries += {name for page in PAGES for name in re.findall(r"`(quorate_\w+)", read(page))}
        for query in queries:
            filled = re.sub(r"\$\w+", lambda found: values[found[0]], query)
            wait_until(lambda: under_load(filled), f"an answer to {filled}", 40)

        def active():
            under_load("up")
            return {(one["labels"]["alertname"], one["labels"].get("pool")) for one in self.ask("alerts")["alerts"]}

        servers[0].kill()
        expected = {
            ("QuoratePoolDown", "cache"),
            ("QuorateCommandsFail", "cache"),
            ("QuorateBackendErrorReplies", "cache"),
            ("QuorateBackendDown", "p"),
            ("QuorateCopiesMissing", "p"),
        }
        wait_until(lambda: active() >= expected, "the alerts of a full and of a dead server", 40)
        self.assertEqual({rule["health"] for group in self.ask("rules")["groups"] for rule in group["rules"]}, {"ok"})


if __name__ == "__main__":
    main()

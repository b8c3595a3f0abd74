"""Runs each application on one shard, and then holds `quorate advise` and the plans to their word.

    plan: …     all keys get three shards, compression or encryption. The plan stops, or the application works there
    advised: …  the application works on three shards with the printed settings: those from the proxy's traffic
                (after a real `apply`), those from a trace of MONITOR, and with each optional list
    shards      how many of the three servers stored its strings. A plain cache must reach all

    advise_suite.py [--name NAME …]
"""

import argparse
import json
import re
import sys
import tomllib

from applications_suite import ALL_TRIALS, TRIALS, Stage, harness, judge
from codec.codec_samples import POLICIES
from harness.resp import Resp

KEYS = {"encrypt_keys": POLICIES["encrypt_keys"]}
CACHES = re.compile("mediawiki|django|rails|symfony|Flask|keyv")
# With these settings, all keys of the cache are in transactions or scripts.
NO_PLAIN_CACHE = re.compile("'many'|RedisTagAwareAdapter")


class AdvisedStage(Stage):
    def start_servers(self):
        self.servers = [self.redis() if self.trial.protocol == "redis" else self.memcached() for _ in range(3)]
        # Fixed names put each key on the same server in every run.
        return [{"address": one.address, "name": str(n)} for n, one in enumerate(self.servers)]

    def result_at(self, proxy):
        word, reason = judge(self.run_trial(proxy.address(), *self.trial), self.direct)
        if word == "works" and proxy.metric("quorate_commands_failed_total", kind="incompatible"):
            word, reason = "refused", proxy.events("command refused")
        if reason:
            self.problems.append(reason)
        return word

    def result_with(self, shards, **settings):
        pool = {"protocol": self.trial.protocol, "backends": self.start_servers()[:shards], **settings}
        return self.result_at(self.quorate({"p": pool}))

    def run_directly(self):
        """Returns the advice for the trace; None for memcached."""
        if self.trial.protocol != "redis":
            self.direct = self.run_trial(self.memcached().address, *self.trial)
            return None
        server, trace = self.redis(), self.path("trace.txt")
        monitor = self.spawn(["redis-cli", "-h", harness.HOST, "-p", str(server.port), "MONITOR"], trace)
        harness.wait_until(monitor.log, "MONITOR")
        self.direct = self.run_trial(server.address, *self.trial)
        return json.loads(self.ok(harness.run(harness.QUORATE, "advise", "--monitor", trace, "-o", "json")))[0]

    def shards_with_strings(self):
        if self.trial.protocol != "redis":
            stats = [harness.run("memcstat", "--servers", one.address).stdout for one in self.servers]
            return sum("cmd_set: 0" not in one for one in stats)
        stats = [self.enterContext(Resp(one.address)).ask("INFO", "commandstats") for one in self.servers]
        return sum(bool(re.search(rb"cmdstat_(m?set|p?setex):", one)) for one in stats)

    def cells_of(self, trial):
        self.trial, self.problems = trial, []
        traced = self.run_directly()
        backends = self.start_servers()
        (member,) = self.found("a", {"protocol": trial.protocol, "backends": backends[:1]})
        harness.wait_until(member.has_newest_version, "the cluster version")
        self.result_at(member.proxy)
        advice, first = json.loads(self.ok(member.cli("advise", "-o", "json")))[0], member.pools["p"]

        def apply(flag, **settings):
            member.pools["p"] = {**first, **settings}
            member.write_config()
            return member.cli("apply", flag, *(["--allow-hidden-keys"] if trial.protocol != "redis" else []))

        cells = {}
        changes = {
            "shards": {},
            "compression": {"compress_prefixes": [""]},
            "encryption": {"encrypt_prefixes": [""], **KEYS},
        }
        for name, settings in changes.items():
            shards = 1 if settings else 3
            done = apply("--dry-run", backends=backends[:shards], **settings)
            stops = done.returncode == 1 and "--allow-refusals" in done.stderr
            cells[f"plan: {name}"] = "stops" if stops else self.result_with(shards, **settings)
        if cells["plan: shards"] == "stops" and any(row[:3] == trial[:3] and "three" in row[3] for row in TRIALS):
            cells["plan: shards"] = "stops, but would work"

        def printed(one):
            return next(iter(tomllib.loads(one["toml"] or "[pool.p]")["pool"].values()))

        self.ok(apply("--yes", backends=backends, **printed(advice)))
        cells["advised: proxy"] = self.result_at(member.proxy)
        cells["trace"] = self.result_with(3, **printed(traced)) if traced else "-"
        for name, keys in ("compress", {}), ("encrypt", KEYS):
            lists = {key: value for key, value in advice["settings"].items() if key.startswith(name)}
            cells[name] = self.result_with(3, **printed(advice), **lists, **keys) if lists else "-"
        cells["shards"] = self.shards_with_strings()
        if CACHES.match(trial.name) and not NO_PLAIN_CACHE.search(str(trial.setting)) and cells["shards"] != 3:
            self.problems.append("its cache is not on all shards")
        cells["sharded_prefixes"] = " ".join(printed(advice).get("sharded_prefixes", ["all"]))
        return cells


def main():
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("--name", nargs="+", choices=sorted({trial.name for trial in ALL_TRIALS}))
    names = arguments.parse_args().name
    problems = []
    for number, trial in enumerate(trial for trial in ALL_TRIALS if not names or trial.name in names):
        stage = AdvisedStage()
        stage.setUp()
        try:
            cells = {"application": trial.name, "setting": trial.setting or "", **stage.cells_of(trial)}
        finally:
            if not stage.doCleanups():
                problems.append(f"{trial.name}: quorate has failed")
        problems += [f"{trial.name} with {trial.setting or 'its defaults'}: {one}" for one in stage.problems]
        if number == 0:
            print("|", " | ".join(cells), "|\n" + "|---" * len(cells) + "|")
        print("|", " | ".join(map(str, cells.values())), "|", flush=True)
    print(f"\n{len(problems)} results are unexpected", *problems, sep="\n  ")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())

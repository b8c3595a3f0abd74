"""`make soak ONLY=arm64`: the arm64 program ARM64_QUORATE runs under qemu beside the amd64 program.
ARM64_ROOT is the root of a system that has qemu and the arm64 libraries."""

import json
import os
import random
import shlex

from harness import QUORATE, main, run, wait_until
from harness.quorum import QuorumTest
from harness.resp import Resp

HASHES = "one_at_a_time md5 crc16 crc32 crc32a fnv1_64 fnv1a_64 fnv1_32 fnv1a_32 hsieh murmur jenkins".split()
PLACEMENTS = [
    {"hash": "xxh3", "distribution": "ring"},
    {"distribution": "libmemcached-ketama"},
    {"distribution": "libmemcached-consistent"},
    *({"hash": name, "distribution": one} for name in HASHES for one in ("ketama", "modula")),
]


def make_keys(count):
    """The letters above 127 show a hash that depends on the sign of char."""
    chosen = random.Random(1)
    return [f"{i}{''.join(chosen.choices('abc{}:éÿ日😀', k=i % 40))}" for i in range(count)]


class Arm64(QuorumTest):
    TIMES = {}  # the defaults: qemu is slow

    def setUp(self):
        super().setUp()
        root = os.environ["ARM64_ROOT"]
        command = shlex.join([f"{root}/usr/bin/qemu-aarch64-static", "-L", root, os.environ["ARM64_QUORATE"]])
        self.arm64 = self.write("quorate-arm64", f'#!/bin/sh\nexec {command} "$@"\n')
        os.chmod(self.arm64, 0o755)

    def test_each_hash_and_distribution_places_keys_as_on_amd64(self):
        keys = make_keys(2000)
        for placement in PLACEMENTS:
            # With 25 equal servers, the rounding of a float decides on the number of ketama's points.
            for weights in [1] * 25, range(1, 8):
                backends = [{"address": f"10.0.0.{i + 1}:11211", "weight": one} for i, one in enumerate(weights)]
                if placement["distribution"] == "libmemcached-consistent":
                    backends = [one["address"] for one in backends]
                config = self.config({"p": {"protocol": "memcached", "backends": backends, **placement}})
                amd64, arm64 = (
                    json.loads(self.ok(run(one, "ring", "where", *keys, "--config", config, "-p", "p", "-o", "json")))
                    for one in (QUORATE, self.arm64)
                )
                self.assertEqual(len(amd64), len(keys))
                self.assertTrue(amd64 == arm64, f"{placement} with {len(backends)} servers")

    def test_it_joins_amd64_members_and_shares_their_keys_and_votes(self):
        members, _ = self.quorum(backends=5)
        self.program = self.arm64
        pool = {key: value for key, value in members[0].pools["p"].items() if key != "listen"}
        arm = self.join("arm", members, pool)
        self.wait_for_voters(members, ["a", "b", "c", "arm"])
        wait_until(lambda: self.serves(arm), "the arm64 member to serve", 60)

        keys = make_keys(200)
        with Resp(members[0].proxy.address()) as amd64, Resp(arm.proxy.address()) as arm64:
            for key in keys:
                self.assertEqual(amd64.ask("SET", key, 41), b"OK")
                self.assertEqual(arm64.ask("INCR", key), 42)
                self.assertEqual(amd64.ask("GET", key), b"42")
        self.assertIn(b"arm", {self.route(members[0], key)[b"owner"] for key in keys})

        # Three of the four voters are left, so each election and each commit needs the arm64 member.
        leader = self.leader([*members, arm])
        (members[0] if leader is arm else leader).kill()
        self.leader([*members, arm])
        wait_until(lambda: self.serves(arm), "the arm64 member to serve again", 60)
        with Resp(arm.proxy.address()) as arm64:
            wait_until(lambda: all(arm64.ask("GET", key) == b"42" for key in keys), "all keys", 60)


if __name__ == "__main__":
    main()

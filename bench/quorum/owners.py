"""Compares SET through one proxy and through three. Each row has the same load generator, the same
keys and the same number of clients in all, so three proxies have a third of the clients each."""
import binascii
import os
import statistics

from closed_loop import load, processes
from harness import wait_until
from harness.resp import Resp
from setting import KEYS, Setting, cpu_ns, fill, key_name, reference, setting, settle


class WithOwners(Setting):
    def serve(self, proxies, addresses, **settings):
        return super().serve(proxies, addresses, hash="redis-cluster", emulate_cluster=True, **settings)


def ports_of_keys(on):
    """Returns the port of each key's owner, or None while a proxy has no slots."""
    with Resp(on.members[0].proxy.address()) as client:
        ports = [node[1] for first, last, node in client.ask("CLUSTER", "SLOTS") for _ in range(first, last + 1)]
    if len(set(ports)) < len(on.members):
        return None
    return [ports[binascii.crc_hqx(key_name(number), 0) % len(ports)] for number in range(KEYS)]


def routed_by(on, name, ports):
    with open(on.path(name), "w", encoding="utf-8") as file:
        file.write("\n".join(map(str, ports)))
    return "--owners", on.path(name)


def measure(build, rounds, requests):
    """Returns [{clients, who, cpu_us, p50_us}], medians of the rounds."""
    program = os.path.join(build, "quorum_load")
    rows = []
    with setting(1, reference() or Setting) as base, setting(1, WithOwners) as one, setting(3, WithOwners) as three:
        owners = wait_until(lambda: ports_of_keys(three), "three owners")
        in_turn = [three.members[number % 3].proxy.host_and_port()[1] for number in range(KEYS)]
        cases = {
            "one proxy of the reference": (base, ()),
            "one proxy": (one, ()),
            "three proxies, cluster clients": (three, routed_by(three, "owners", owners)),
            "three proxies, ordinary clients at one of them": (three, ()),
            "three proxies, ordinary clients at all of them": (three, routed_by(three, "any", in_turn)),
        }
        for on in (base, one, three):
            settle(on)
            fill(on.members[0].proxy.address())
        for clients in (50, 150):
            samples = {who: [] for who in cases}
            for _ in range(rounds):
                for who, (on, options) in cases.items():
                    before = sum(map(cpu_ns, processes(on)))
                    _, p50, _ = load(program, on.members[0].proxy.address(), requests, clients, *options)
                    samples[who].append(((sum(map(cpu_ns, processes(on))) - before) / requests / 1000, p50))
            for who, figures in samples.items():
                cpu, p50 = map(statistics.median, zip(*figures))
                rows.append({"clients": clients, "who": who, "cpu_us": cpu, "p50_us": p50})
    return rows

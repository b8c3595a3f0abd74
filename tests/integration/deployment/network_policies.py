"""Turns NetworkPolicies into rules of nftables for the nodes of lab.py, as a network plugin would."""

from deployment.control_plane import has_labels


def _set(addresses):
    return "{ " + ", ".join(["0.0.0.0", *sorted(addresses)]) + " }"  # a set must not be empty


def rules_of(policies, pods, trusted, pod_range):
    """Returns the input for `nft -f`. The address `trusted` reaches every port. So does a new pod, until
    the API server knows its address."""
    pods = {pod["status"]["podIP"]: pod for pod in pods if "podIP" in pod["status"]}

    def addresses(peer, namespace):
        if "ipBlock" in peer:
            return peer["ipBlock"]["cidr"]
        own = {"matchLabels": {"kubernetes.io/metadata.name": namespace}}
        namespaces = peer.get("namespaceSelector", own).get("matchLabels", {})
        return _set(
            address
            for address, pod in pods.items()
            if has_labels(pod, peer.get("podSelector", {}).get("matchLabels", {}))
            and namespaces.items() <= {"kubernetes.io/metadata.name": pod["metadata"]["namespace"]}.items()
        )

    accepted = ["ct state established,related", f"ip saddr {trusted}", f"ip saddr {pod_range} ip saddr != {_set(pods)}"]
    dropped = []
    for policy in policies:
        spec, namespace = policy["spec"], policy["metadata"]["namespace"]
        target = f"ip daddr {addresses(spec, namespace)}"
        dropped.append(target)
        for rule in spec.get("ingress", []):
            for peer in rule.get("from") or [{"ipBlock": {"cidr": "0.0.0.0/0"}}]:
                source = f"ip saddr {addresses(peer, namespace)}"
                accepted += [f"{target} {source} tcp dport {one['port']}" for one in rule["ports"]]
    rules = [f"{one} accept" for one in accepted] + [f"{one} drop" for one in dropped]
    chain = "\n".join(["type filter hook forward priority 0;", *rules])
    return f"table ip policies\nflush table ip policies\ntable ip policies {{\nchain ingress {{\n{chain}\n}}\n}}\n"

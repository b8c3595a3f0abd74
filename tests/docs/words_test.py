"""A retired word does not return, in any text or name. The two glossaries in docs/ have the terms to use.

Names are split into their words first, so "heir" also finds `shard_heir` and `HeirOf`."""

import re
import unittest

from source_tree import HISTORY, read, tracked

# Each pattern matches whole words of the split text, in lower case.
RETIRED = {
    "heirs?": "failover target",
    "reigns?": "primary term",
    "succession": "failover",
    "stewards?": "shard controller",
    "retinue": "in-sync replicas",
    "errands?|deeds?": "server command",
    "sightings?": "server state",
    "enlist(?:s|ed)?": "managed",
    "jury": "ejection vote",
    "census": "version tracker",
    "changeover": "handover",
    "(?:takes?|took|taken|hands?|handed|moves?) the lead|leads its shard": "is promoted, is primary, leadership",
    "follower (?:lags?|counts|joins)|shard followers?|quorate follower": "replica",
    "rules version|max rules|raise rules": "cluster version",
    "(?:in|out of) touch": "has a leader",
    "quorate no quorum|k exit no quorum|quorum regained": "no leader, majority",
    "strays?": "orphaned key, orphan",
    "replicated pools?|versioned (?:pools?|commands?)": "quorum",
    "wish(?:es)?": "slot request",
    "guest id|k guests?|guests ended": "forwarded command",
    "patrols?": "ownership check",
    "screener": "reply validator",
    "rumours?": "unconfirmed term",
    "gc floor|home slot": "GC watermark, transaction coordinator",
    "depositions|self bumps?|first touches|settlements|forgotten deletes": "the names in docs/reference/metrics.md",
    "echo (?:rounds?|ledger)": "ack round, replica ack",
    "imitat[a-z]+": "inject",
    "mend(?:s|ed|ing)?": "repair",
    "accountant": "incident tracker",
    "objections?|obstacles?": "refusal",
    "patience": "timeout, retry policy",
    "k most [a-z]+": "kMax…",
    "exodus|emigration|travellers?": "client transfer",
    "shelf": "cache, store",
    "k command rules|command rules[.](?:h|cpp|inc)": "command traits",
    "desks?|dockets?": "drill API, drill state",
    "bulletins?": "gossip",
    "testimony|testif[a-z]+": "observations",
    "witness(?:es|ed)?": "recorder",
    "conductor": "runner",
    "lookout|onlooker": "poller",
    "signs? of life": "heartbeat",
    "fence (?:form|purpose|state)|needs fences": "sync marker",
    "fence renewal": "fence refresh",
    "motions?": "rebalance",
    "upkeep": "managed servers",
    "whole (?:within|again)|until whole": "healthy",
}

# This file lists the retired words.
ALIASES = re.compile(r"tests/docs/words_test\.py")

# Other files that may have a retired word: {file: pattern}.
ALLOWED = {
    # A key that release 0.3.0 accepts, and its test.
    "conf/quorate.toml": "max rules",
    "proxy/config/schema.cpp": "max rules",
    "tests/unit/proxy/config/load_test.cpp": "max rules",
    # Bytes between proxies, which must not change.
    "proxy/drill/api/io/drill_agent.cpp": "bulletin",
    "proxy/drill/record/io/collector.cpp": "testify",
    "proxy/drill/record/io/collector.h": "testify|testimony",
    "proxy/member/join/joining.cpp": "objection",
    "proxy/member/join/joining.h": "objection",
    "proxy/member/peers/drill_message.h": "testimony",
    "tests/integration/drill/drill_api_test.py": "bulletin|testimony",
    # Part of the hash of a simulation's trace.
    "tests/simulation/quorum/nemesis.cpp": "wishes",
}

ANY = re.compile(rf"\b(?:{'|'.join(RETIRED)})\b")


def split_names(text):
    return re.sub(r"(?<=[a-z])(?=[A-Z])|[_-]", " ", text).lower()


def retired_words(name):
    """Yields "file:line: old -> new". Line 0 is the name of the file."""
    text = split_names(f"{name}\n{read(name)}")
    for found in ANY.finditer(text):
        if not re.fullmatch(ALLOWED.get(name, ""), found[0]):
            new = next(new for old, new in RETIRED.items() if re.fullmatch(old, found[0]))
            line = text.count("\n", 0, found.start())
            yield f"{name}:{line}: {found[0]} -> {new}"


class Words(unittest.TestCase):
    def test_no_retired_word_returns(self):
        names = [
            name
            for name in tracked()
            if not (name.startswith(HISTORY) or name.endswith(".png") or ALIASES.search(name))
        ]
        found = [line for name in names for line in retired_words(name)]
        self.assertFalse(len(found), "\n" + "\n".join(found))

    def test_a_type_whose_name_was_ambiguous_is_defined_once(self):
        product = [name for name in tracked() if re.match(r"(proxy|backends|consensus)/.*\.(h|cpp)$", name)]
        definition = re.compile(r"\b(?:class|struct) (Fence|Losses|Renewal|Settlement|Traffic|TrafficKey) [{:]")
        types = [found for name in product for found in definition.findall(read(name))]
        self.assertCountEqual(types, set(types))


if __name__ == "__main__":
    unittest.main()

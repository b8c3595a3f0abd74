"""Helpers for the tests of access control on the peer port."""

import struct

from harness.peer import counted

OBSERVER_SECRET = "a secret that only lets one follow"
RESTRICTED = {"role": "observer", "secret": None, "observer_secret": OBSERVER_SECRET}


def change(kind, fields):
    return b"\1" + counted(struct.pack("<HB", 1, kind) + fields)


def open_session(nonce, member=0, coordinator=False):
    return change(
        5, struct.pack("<QQQ", nonce, nonce, member) + counted(b"x") + counted(b"") + struct.pack("<BI", coordinator, 0)
    )


def refused(member, reason):
    return member.proxy.metric("quorate_peer_refused_total", reason=reason)

"""Helpers for the tests of access control on the peer port."""

import struct

from harness.peer import counted

OBSERVER_SECRET = "a secret that only lets one follow"
RESTRICTED = {"role": "observer", "secret": None, "observer_secret": OBSERVER_SECRET}


def change(kind, fields):
    return b"\1" + counted(struct.pack("<HB", 1, kind) + fields)


def open_session(nonce, member=0, coordinator=False, ttl_ms=0):
    return change(
        5,
        struct.pack("<QQQ", nonce, nonce, member)
        + counted(b"x")
        + counted(b"")
        + struct.pack("<BI", coordinator, ttl_ms),
    )


def forged_forward(name, key):
    """Returns a one-command transaction for session 1, with the highest possible slot term."""
    header = struct.pack("<IIIIHQQI", 0, 0, 1, 1, 0, 1, (1 << 48) - 1, 99)
    words = b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in (b"N2", name, key))
    return header + struct.pack("<BBHIIIB", 1, 4, 0, 2, 0, 0, 0) + words


def refused(member, reason):
    return member.proxy.metric("quorate_peer_refused_total", reason=reason)

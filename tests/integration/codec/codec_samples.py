"""A key, key policies and values for the tests of compression and encryption."""

import base64
import json

KEY = bytes(range(32))
MAGIC = b"\xf5QV\x01"
SECRET = b"the-known-plaintext"
POLICIES = {"compress_prefixes": ["z:"], "encrypt_prefixes": ["s:"], "encrypt_keys": [base64.b64encode(KEY).decode()]}


def document(size, seed=0):
    rows = ({"id": seed + row, "note": SECRET.decode(), "total": row * row % 977} for row in range(size // 40 + 1))
    return json.dumps(list(rows)).encode()[:size]

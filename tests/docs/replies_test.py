"""Outside the data path, no code compares the raw bytes of a RESP reply: it reads a RespTree."""

import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FOLDERS = ("proxy/client", "proxy/control", "proxy/drill", "proxy/process", "proxy/cli")
FILES = ("backends/redis/requirements.cpp", "backends/redis/shard_command.cpp", "backends/redis/shard_poll.cpp")

COMPARISON = r"(?:[!=]=|(?:starts_with|ends_with|find)\()\s*"
RAW_COMPARISON = re.compile(
    # A status or an error, or a line of RESP that begins with its type.
    rf"""{COMPARISON}"(?:[-+][A-Z]{{2}}|[:$*]-?\d+\\r\\n)"""
    # The type alone, of something that is called a reply.
    rf"""|\b(?:reply|replies\[\w+\])\.starts_with\('[-+:$*]'\)"""
)


class Replies(unittest.TestCase):
    maxDiff = None

    def test_no_reply_is_compared_as_raw_bytes(self):
        sources = [path for folder in FOLDERS for path in (ROOT / folder).rglob("*") if path.suffix in (".h", ".cpp")]
        self.assertEqual(
            [
                f"{path.relative_to(ROOT)}: {line.strip()}"
                for path in sources + [ROOT / name for name in FILES]
                for line in path.read_text().splitlines()
                if RAW_COMPARISON.search(line)
            ],
            [],
            "use backends/wire/resp_tree.h",
        )

    def test_the_check_sees_a_comparison(self):
        for code in (r'got == "+OK\r\n"', r'got != ":0\r\n"', 'got.starts_with("-ERR")', "reply.starts_with('$')"):
            self.assertRegex(code, RAW_COMPARISON)
        for code in ('reply.is_error("ERR")', r'reply == "END\r\n"', "word.starts_with('-')", 'word == "--force"'):
            self.assertNotRegex(code, RAW_COMPARISON)


if __name__ == "__main__":
    unittest.main()

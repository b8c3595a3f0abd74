"""No code decides by searching one of quorate's own messages (see consensus/base/error.h), and no public function
returns an empty string for success."""

import re
import shutil
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TABLE = "consensus/base/error.cpp"
SOURCES = {
    str(path.relative_to(ROOT)): re.sub(r"(?m)(^| )//.*", "", path.read_text())
    for top in ("consensus", "backends", "proxy")
    for path in (ROOT / top).glob("*/**/*")
    if path.suffix in (".h", ".cpp")
}

# These files read sentences that other programs have written.
PARSERS = {
    "backends/link/error_replies.cpp",  # the errors of servers, for the metrics
    "backends/redis/handshake.cpp",  # the replies to HELLO and CONFIG GET
    "backends/redis/pipeline.h",  # cuts the arguments off a server's error
    "backends/redis/redirection.h",  # the error of a killed script
    "backends/redis/persistence/save_barrier.cpp",  # the refusal of a second save
    "backends/redis/shard_command.cpp",  # cuts a password off a server's error
    "proxy/client/keys/server.cpp",  # the errors of servers that pass by themselves
    "proxy/config/parser/syntax.cpp",  # the complaints of toml++
    "proxy/redis/pushes/replica_broadcasts.cpp",  # replaces the prefixes in a server's error
}
# Other files may look for these words in a reply.
WORDS_OF_REPLIES = {
    " KILL",  # BUSY, because of a script
    " command called from ",  # an unknown command in a script
    "key",  # NOPERM, because of a key
    "out of range",  # SELECT
    "password",  # AUTH
    r"paused now\n",  # the end of an answer of the admin port, which is no error
}

# These errors of the data path are no refusals (backends/link/refusals.h).
NO_REFUSALS = "|".join(
    [
        # Something has failed, or has an incident of its own.
        "backend|no room|was executed|not executed|cannot decode|has not queued|mac_key|cannot be converted|an observer",
        # The rest of these texts decides.
        "values under $|begin with '$",
        # quorate's own commands.
        "QUORATE|'quorate'|a drill's|a lock|[Ss]entinel",
        # A server makes the same error from pieces, or from Redis 7.2 on.
        "out of range|wrong number of arg|Unrecognized option",
    ]
)

LITERAL = r'"((?:[^"\\\n]|\\.)*)"'
SEARCH = r"(?:\.|->)(?:r?find|starts_with|ends_with|contains)\(\s*"
MESSAGE = r"\b(?:\w*_)?(?:why|problem|failure|refusal|reason|error|cause|warning|advice|what|stopped)_?(?:\(\))?(?:(?:\.|->)text)?"
# A server's error begins with its code, and an error reply with a minus sign.
SERVER_CODE = re.compile(r"[-+]?[A-Z_]{3,}\b")


def searches_in(code):
    """Yields each search in a message, and each search for the words of a sentence."""
    for found in re.finditer(rf"({MESSAGE})?{SEARCH}(?:{LITERAL}|([\w:]+))", code):
        message, words, _ = found.groups()
        is_of_reply = words in WORDS_OF_REPLIES or SERVER_CODE.match(words or "")
        if not is_of_reply and (message or re.search(r"[a-z]{2} [a-z]{2}", words or "")):
            yield found[0]
    for found in re.finditer(rf"({MESSAGE}) [!=]=\s*{LITERAL}", code):
        # `what` also names the commands, such as "backend drain".
        if " " in found[2] and not SERVER_CODE.match(found[2]) and found[1] != "what":
            yield found[0]


class Errors(unittest.TestCase):
    maxDiff = None

    def test_only_parsers_search_a_message(self):
        self.assertEqual(
            [
                f"{name}: {search}"
                for name, code in SOURCES.items()
                if name not in PARSERS
                for search in searches_in(code)
            ],
            [],
            "give the error a kind, or a row in " + TABLE,
        )

    def test_each_parser_still_needs_its_exception(self):
        self.assertEqual([name for name in PARSERS if not list(searches_in(SOURCES[name]))], [])

    def test_the_check_sees_a_search(self):
        for code in (
            'why.starts_with("closed")',
            'line.find("has skipped")',
            "status.problem.find(kWords)",
            "error.text.ends_with(words)",
            'failure == "no answer"',
        ):
            self.assertTrue(list(searches_in(code)), code)
        for code in ('error.starts_with("NOAUTH")', 'key.starts_with("pool.")', "problems.find(name)"):
            self.assertFalse(list(searches_in(code)), code)

    def test_some_code_writes_the_words_of_each_row(self):
        written_by_others = {
            "kConnectionRefused",
            "kConnectionReset",
            "kNamesKey",
            "kNamesKeyInSingleQuotes",
            "kListsKeys",
        }
        product = "".join(re.sub(r'"\n\s*"', "", code) for name, code in SOURCES.items() if name != TABLE)
        written = {
            kind for call in re.findall(r"\b(?:text|error)_of\(([^{;]*)", product) for kind in re.findall(r"k\w+", call)
        }
        rows = re.findall(rf"\{{(k\w+),\s*{LITERAL}\}}", re.sub(r'"\n\s*"', "", SOURCES[TABLE]))
        self.assertGreater(len(rows), 60)
        self.assertEqual(
            [
                kind
                for kind, words in rows
                if kind not in written | written_by_others
                and not all(part in product for part in re.split(r"\*|\{\}", words))
            ],
            [],
        )

    def test_each_error_of_the_data_path_is_a_refusal_or_one_of_redis(self):
        table = "backends/link/refusals.cpp"
        phrases = re.findall(rf"\{{k\w+, {LITERAL}", SOURCES[table])
        redis = Path(shutil.which("redis-server")).read_text("latin-1")
        texts = {
            text.removesuffix(r"\r\n")
            for name, code in SOURCES.items()
            if re.match("proxy/(redis|relay|quorum)/|backends/redis/", name)
            for text in re.findall(
                r'"-?(?:ERR|CROSSSLOT|NOPERM) ((?:[^"\\\n]|\\.){20,})"', re.sub(r'"\n\s*"', "", code)
            )
        }
        self.assertGreater(len(texts), 100)
        self.assertEqual(
            [
                text
                for text in sorted(texts)
                if not (any(one in text for one in phrases) or text in redis or re.search(NO_REFUSALS, text))
            ],
            [],
            f"add its words to {table}, or to NO_REFUSALS",
        )

    def test_no_public_function_returns_an_empty_string_for_success(self):
        found = []
        for name in (name for name in SOURCES if name.endswith(".h")):
            public = re.sub(r"(?ms)^ private:.*?^};", "", (ROOT / name).read_text())
            for comment, function in re.findall(r"((?: *///.*\n)+) *(?:\w+ )*std::string(?:_view|&)? (\w+)\(", public):
                words = " ".join(comment.replace("///", "").split())
                if re.search(r'(Returns why|an error (text|message)|a problem).*(""|empty)', words):
                    found.append(f"{name}: {function}")
        self.assertEqual(found, [], "return a std::optional, or a Result")


if __name__ == "__main__":
    unittest.main()

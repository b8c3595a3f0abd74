"""The includes of the program keep the order of docs/internals/architecture.md."""

import re
import unittest
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# From the ground up. A folder includes only itself and the folders before it.
LAYERS = """
    consensus/base consensus/raft consensus/storage consensus/ring consensus/cluster
    consensus/failover consensus/group
    backends/wire backends/codec backends/tls backends/link backends/redis backends/memcached backends/io
    proxy/session proxy/quorum proxy/relay proxy/redis proxy/memcached proxy/peer
    proxy/config proxy/common proxy/client proxy/worker proxy/member proxy/admin
    proxy/control proxy/drill proxy/process proxy/cli
""".split()

# The same for the subfolders of proxy/control. The files at its top come before all of them.
CONTROL_LAYERS = """
    io timeline plan faults metrics fleet deletes orphans persistence migration rollout changes apply workload release
    scripts discovery health inspection quorum shards incidents api
""".split()

# These folders do I/O, and so does every folder with the name io. All other code is pure.
IMPURE = re.compile(r".*/io/|consensus/storage/|proxy/(common|client|worker|member|admin|process|cli)/")
# These headers lie in such folders, but do no I/O.
PURE_HEADERS = re.compile(
    r"proxy/(common/(untrusted_json|json_fields|json/values)|member/role|admin/(states|status_reply|(command_|traffic_)?replies))\.h"
)
MAX_FILES_IN_FOLDER = 40
# A library is compiled as one unit, at about 1,800 of these lines a second.
MAX_LINES_IN_LIBRARY = 45000

SOURCES = sorted(
    str(path.relative_to(ROOT))
    for top in ("consensus", "backends", "proxy")
    for path in (ROOT / top).glob("*/**/*")
    if path.suffix in (".h", ".cpp")
)


def layer_of(path):
    return "/".join(path.split("/")[:2])


def subfolder_of_control(path):
    """Returns None for a file at the top of proxy/control, and for a file outside it."""
    found = re.match(r"proxy/control/(\w+)/", path)
    return found and found[1]


def place_of(path):
    """Returns a value that is larger for a higher folder."""
    return LAYERS.index(layer_of(path)), [None, *CONTROL_LAYERS].index(subfolder_of_control(path))


def includes():
    """Yields each source with each header of a layer that it includes."""
    for source in SOURCES:
        for header in re.findall(r'^#include "(\w+/\w+/.*)"', (ROOT / source).read_text(), re.M):
            yield source, header


class Layers(unittest.TestCase):
    maxDiff = None

    def test_every_folder_has_its_place(self):
        self.assertEqual({layer_of(source) for source in SOURCES}, set(LAYERS))
        self.assertEqual({subfolder_of_control(source) for source in SOURCES}, {None, *CONTROL_LAYERS})

    def test_the_architecture_has_the_same_order(self):
        text = (ROOT / "docs/internals/architecture.md").read_text()
        table = text.split("\n| subfolder of `control/` |")[1].split("\n\n")[0]
        self.assertEqual(re.findall(r"^\| `(\w+)/` \|", table, re.M), CONTROL_LAYERS)

    def test_no_include_points_upwards(self):
        self.assertEqual(
            [f"{source} includes {header}" for source, header in includes() if place_of(header) > place_of(source)], []
        )

    def test_pure_code_includes_nothing_that_does_io(self):
        self.assertEqual(
            [
                f"{source} includes {header}"
                for source, header in includes()
                if IMPURE.match(header) and not PURE_HEADERS.match(header) and not IMPURE.match(source)
            ],
            [],
        )

    def test_no_folder_is_too_large_to_survey(self):
        sizes = Counter(str(Path(source).parent) for source in SOURCES)
        self.assertEqual({name: size for name, size in sizes.items() if size > MAX_FILES_IN_FOLDER}, {})

    def test_no_library_is_too_large_for_a_quick_edit(self):
        for name, arguments in re.findall(
            r"^quorate_library\((\w+)(.*?)\)", (ROOT / "CMakeLists.txt").read_text(), re.M | re.S
        ):
            folders = tuple(f"{word}/" for word in arguments.split())
            excepted = re.search(r'EXCEPT "?([\w|]+)', arguments)
            only = re.search(r"ONLY (\w+)", arguments)
            lines = sum(
                (ROOT / source).read_text().count("\n")
                for source in SOURCES
                if source.startswith(folders)
                and not (excepted and re.search(f"/({excepted[1]})/", source))
                and (not only or f"/{only[1]}/" in source)
            )
            self.assertLessEqual(lines, MAX_LINES_IN_LIBRARY, name)


if __name__ == "__main__":
    unittest.main()

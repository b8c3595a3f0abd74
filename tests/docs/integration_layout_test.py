"""The files of tests/integration keep the layout of docs/internals/testing.md."""

import ast
import re
import unittest
from collections import Counter
from pathlib import PurePath

from source_tree import read, tracked

FOLDER = "tests/integration/"


def imports(name):
    """Yields the full name of all that a Python file imports, such as "harness.resp.Resp"."""
    for node in ast.walk(ast.parse(read(name))):
        if isinstance(node, ast.Import):
            yield from (one.name for one in node.names)
        elif isinstance(node, ast.ImportFrom):
            yield from (f"{node.module}.{one.name}" for one in node.names)


class Layout(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.python = [name for name in tracked() if name.endswith(".py")]
        cls.files = [PurePath(name).relative_to(FOLDER) for name in tracked() if name.startswith(FOLDER)]
        cls.folders = {file.parts[0] for file in cls.files if len(file.parts) > 1}

    def test_every_file_lies_in_a_folder(self):
        self.assertEqual([file.name for file in self.files if len(file.parts) == 1], ["CMakeLists.txt"])

    def test_no_file_imports_a_test(self):
        self.assertEqual(
            [
                f"{name} imports {imported}"
                for name in self.python
                for imported in imports(name)
                if re.search(r"_(test|soak)\b", imported)
            ],
            [],
        )

    def test_the_harness_imports_no_feature(self):
        self.assertEqual(
            [
                f"{name} imports {imported}"
                for name in self.python
                if name.startswith(FOLDER + "harness/")
                for imported in imports(name)
                if imported.split(".")[0] in self.folders - {"harness"}
            ],
            [],
        )

    def test_no_two_files_have_one_name(self):
        """ctest and tests/run_integration know a file only by its name."""
        names = Counter(file.name for file in self.files if file.match("*/[!_]*.py") and len(file.parts) == 2)
        self.assertEqual([name for name, count in names.items() if count > 1], [])

    def test_the_guide_describes_every_folder(self):
        guide = read("docs/internals/testing.md")
        self.assertEqual([folder for folder in self.folders if f"| `{folder}/` |" not in guide], [])


if __name__ == "__main__":
    unittest.main()

"""Each "cannot" in the table of SECURITY.md links to a test that exists."""

import re
import unittest

from source_tree import read

TEXT = read("SECURITY.md")
TESTS = {label: (file, name) for label, file, name in re.findall(r'(?m)^\[(.*)\]: (\S+) "(.*)"$', TEXT)}
ROWS = re.search(r"(?s)\| the holder of \| can \| cannot \|\n.*?\n(.*?)\n\n", TEXT)[1].splitlines()


class Table(unittest.TestCase):
    def test_each_cannot_has_a_link(self):
        labels = set()
        for row in ROWS:
            for cannot in row.split("|")[3].split(";"):
                found = re.findall(r"\]\[(.*?)\]", cannot)
                self.assertTrue(found, cannot)
                labels.update(found)
        self.assertEqual(labels, set(TESTS))

    def test_each_link_names_a_test(self):
        for file, name in TESTS.values():
            self.assertTrue(f"def {name}(" in read(file) or f'"{name}")' in read(file), f"{file}: {name}")


if __name__ == "__main__":
    unittest.main()

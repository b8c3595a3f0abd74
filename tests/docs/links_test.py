"""No link of a document is dead, no source names a guide that is gone, and the documents stay short."""

import os
import re
import unittest

from markdown_links import dead_links, exists, links
from source_tree import HISTORY, ROOT, read, tracked

MAX_README_WORDS = 800
MAX_GUIDE_WORDS = 75_000

# A path from the root of the tree, or from the folder of the installed guides.
NAMED_PATH = re.compile(r"(?:(?<![\w./-])|(?<=doc/quorate/))(docs/[\w/-]+\.md|conf/[\w./-]*\w)(?:#([\w-]+))?")


class Links(unittest.TestCase):
    maxDiff = None

    def test_every_link_and_anchor_exists(self):
        self.assertEqual(dead_links(ROOT, [name for name in tracked() if name.endswith(".md")]), [])

    def test_every_path_in_docs_or_conf_that_a_file_names_exists(self):
        missing = [
            f"{name}: {path}"
            for name in tracked()
            if not name.startswith(HISTORY)
            for path, anchor in NAMED_PATH.findall(read(name))
            if not exists(os.path.join(ROOT, path), anchor)
        ]
        self.assertEqual(missing, [])

    def test_every_guide_can_be_reached_from_the_readme(self):
        reached, waiting = set(), ["README.md"]
        while waiting:
            page = waiting.pop()
            if page not in reached and page.endswith(".md") and exists(os.path.join(ROOT, page)):
                reached.add(page)
                waiting += [
                    os.path.normpath(os.path.join(os.path.dirname(page), target.partition("#")[0]))
                    for target in links(os.path.join(ROOT, page))
                ]
        self.assertEqual([name for name in tracked() if re.fullmatch(r"docs/.*\.md", name) and name not in reached], [])

    def test_the_guides_are_short(self):
        guides = [name for name in tracked() if re.fullmatch(r"docs/(?!internals/).*\.md", name)]
        self.assertLessEqual(sum(len(read(name).split()) for name in guides), MAX_GUIDE_WORDS)

    def test_the_readme_is_short(self):
        self.assertLessEqual(len(read("README.md").split()), MAX_README_WORDS)


if __name__ == "__main__":
    unittest.main()

"""The site of `make docs` has every guide, and shows it as GitHub does."""

import html
import json
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from source_tree import ROOT, tracked


class Site(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.check_call([f"{ROOT}/conf/site/build", cls.folder])
        cls.pages = {path: path.read_text() for path in cls.folder.rglob("*.html") if path.name != "404.html"}
        cls.articles = {path: re.search(r"(?s)<article.*</article>", text)[0] for path, text in cls.pages.items()}

    def test_every_link_and_anchor_exists(self):
        dead = []
        for path, article in self.articles.items():
            for file, anchor in re.findall(r'(?:href|src)="([^":#]*)(?:#([^"]*))?"', article):
                target = Path(os.path.normpath(path.parent / html.unescape(file))) if file else path
                if not target.is_file() or (anchor and f'id="{anchor}"' not in self.pages[target]):
                    dead.append(f"{path.relative_to(self.folder)}: {file}#{anchor}")
        self.assertEqual(dead, [])

    def test_no_table_or_list_has_become_a_paragraph(self):
        broken = [
            f"{path.relative_to(self.folder)}: {line[:60]}"
            for path, article in self.articles.items()
            for line in re.findall(r"(?m)^(?:<p>)? *(?:\||- |\d\. |```).*", re.sub(r"(?s)<pre>.*?</pre>", "", article))
        ]
        self.assertEqual(broken, [])

    def test_the_navigation_and_the_search_have_every_guide(self):
        guides = {
            re.sub(r"README$", "index", name[:-3]) + ".html" for name in tracked() if re.match(r"docs/.*md$", name)
        }
        linked = set(re.findall(r'href="([^"]*)" class="md-nav__link', self.pages[self.folder / "index.html"]))
        index = json.loads((self.folder / "search/search_index.json").read_text())
        self.assertEqual((guides - linked, guides - {one["location"] for one in index["docs"]}), (set(), set()))

    def test_no_page_loads_anything_from_another_host(self):
        self.assertEqual(
            re.findall(r'<(?:script|link|img)[^>]*="(?:https?:)?//[^>]*', "".join(self.pages.values())), []
        )


if __name__ == "__main__":
    unittest.main()

"""Reads the pages of docs/, so that a test can use the files and the commands that a reader copies."""

import os
import re

from harness import SOURCE

DOCS = os.path.join(SOURCE, "docs")


class Guide:
    def __init__(self, *path):
        with open(os.path.join(DOCS, *path)) as file:
            self.text = file.read()

    def blocks(self, language=r"\w+"):
        """Returns the text of each fenced block of this language, in the order of the page."""
        return re.findall(rf"^```{language}\n(.*?)^```", self.text, re.S | re.M)

    def files(self):
        """Returns {name: text} of the blocks whose first line is a comment with a file's name."""
        return {found[1]: text for text in self.blocks() if (found := re.match(r"# (\w+\.\w+)\n", text))}

    def commands(self):
        """Returns (command, printed output) for each line with a prompt in the `console` blocks."""
        return [
            found for text in self.blocks("console") for found in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", text, re.M)
        ]

"""Finds the dead links of Markdown files. Headings get the anchors that GitHub gives them."""

import collections
import functools
import os
import re
import urllib.parse

FENCED = re.compile(r"^ *```.*?^ *```", re.S | re.M)


@functools.cache
def prose(path):
    with open(path, encoding="utf-8") as file:
        return FENCED.sub("", file.read())


def anchors(path):
    headings = re.findall(r"^#+ (.*)", prose(path), re.M)
    names = collections.Counter(re.sub(r"\]\(.*?\)|[^\w\- ]", "", one.lower()).replace(" ", "-") for one in headings)
    return {f"{name}-{number}" if number else name for name, count in names.items() for number in range(count)}


def links(path):
    """Returns the targets of the relative links and pictures."""
    without_code = re.sub(r"`[^`\n]*`", "", prose(path))
    return [target for target in re.findall(r"\]\(([^)\s]+)\)", without_code) if not re.match(r"[a-z]+:", target)]


def exists(path, anchor=""):
    return os.path.exists(path) and (not anchor or not path.endswith(".md") or anchor in anchors(path))


def dead_links(root, pages):
    """Returns "page: target" for each dead link. `pages` are paths below `root`; no link may leave it."""
    dead = []
    for page in pages:
        for target in links(os.path.join(root, page)):
            file, _, anchor = urllib.parse.unquote(target).partition("#")
            path = os.path.normpath(os.path.join(os.path.dirname(page), file)) if file else page
            if path.startswith(("..", "/")) or not exists(os.path.join(root, path), anchor):
                dead.append(f"{page}: {target}")
    return dead

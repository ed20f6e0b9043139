#!/usr/bin/env python3
"""Checks the relative links of Markdown pages, and that docs/README.md links to every guide and reference page.

    links.py PAGE-OR-DIRECTORY...
"""

import re
import sys
from pathlib import Path


def prose(page: Path) -> str:
    return re.sub(r"^```.*?^```|^    [^\n]*", "", page.read_text(encoding="utf-8"), flags=re.S | re.M)


def anchors(page: Path) -> set[str]:
    headings = re.findall(r"^#+ (.*)", prose(page), re.M)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links(page: Path) -> list[tuple[Path, str]]:
    targets = re.findall(r"\]\((?!\w+:)([^)#\s]*)#?([^)\s]*)\)", re.sub(r"`[^`\n]*`", "", prose(page)))
    return [((page.parent / path if path else page).resolve(), anchor) for path, anchor in targets]


def main() -> None:
    pages = [page for root in map(Path, sys.argv[1:]) for page in (root.rglob("*.md") if root.is_dir() else [root])]
    errors = [
        f"{page}: broken link to {target} {anchor}"
        for page in pages
        for target, anchor in links(page)
        if not target.exists() or (anchor and anchor not in anchors(target))
    ]
    listed = {target for target, _ in links(Path("docs/README.md"))}
    errors += [f"{page}: not in the index" for page in Path("docs").glob("*/*.md") if page.resolve() not in listed]
    sys.exit("\n".join(errors) or None)


if __name__ == "__main__":
    main()

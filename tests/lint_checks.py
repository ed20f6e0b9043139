"""Finds checks in bats files whose failure the shell ignores.

    tests/lint_checks.py FILE...

Errexit, by which bats notices a failure, does not apply to the left side of `&&`, and not to any
command of a function that runs as a condition, as it does under wait_for.
"""
import re
import sys

CHECK = re.compile(
    r"(! |\[\[? |\(\(|run (!|-\d+) |jq (-\w+ )*-\w*e|grep -\w*q|cmp |(is|has|has_lines|page_has|wait_for) )")
PIPED_CHECK = re.compile(r"\| +(grep -\w*q|jq -\w*e)[^|]*$")
FUNCTION = re.compile(r"( *)(?:(\w+)\(\) \{|@test .*\{)( +#.*)?$")
WAITED = re.compile(r"\b(?:wait_for|within) \S+ (\w+)")


def outline(text):
    """Returns the text without quoted parts, substitutions and comments, and whether it is complete."""
    kept, nesting, i = "", [], 0
    while i < len(text):
        c, inner = text[i], nesting[-1] if nesting else ""
        if inner == "'":
            nesting = nesting[:-1] if c == "'" else nesting
        elif c == "\\":
            i += 1
        elif c == inner:
            nesting.pop()
        elif text[i:i + 2] == "$(":
            nesting.append(")")
            i += 1
        elif c == "(" and inner == ")":
            nesting.append(")")
        elif c in "'\"" and inner != '"':
            nesting.append(c)
        elif c == "#" and not nesting and text[i - 1:i] in " \n":
            i = (text + "\n").index("\n", i)
        elif not nesting:
            kept += c
        i += 1
    kept = re.sub(r"\[\[ .*? \]\]", "[[ ]]", " ".join(kept.split()))
    kept = re.sub(r"\(\(.*?\)\)+", "(( ))", kept)
    return kept, not nesting and not text.endswith("\\") and not kept.endswith(("|", "&&"))


def functions(path):
    """Yields the name, which is None for a test, and the statements as (first line, last line, outline)."""
    lines = open(path, errors="replace").read().split("\n")
    for start, line in enumerate(lines):
        head = FUNCTION.match(line)
        if not head:
            continue
        statements, at = [], start + 1
        while at < len(lines) and lines[at] != head[1] + "}":
            first, inner = at, FUNCTION.match(lines[at])
            document = re.search(r"(?<!<)<<-?'?(\w+)", lines[at])
            if inner or document:
                end = inner[1] + "}" if inner else document[1]
                while at < len(lines) - 1 and lines[at] != end:
                    at += 1
            else:
                while at < len(lines) - 1 and not outline("\n".join(lines[first:at + 1]))[1]:
                    at += 1
            text = outline("\n".join(lines[first:at + 1]) if not (inner or document) else ":")[0]
            if text:
                statements.append((first + 1, at + 1, text))
            at += 1
        yield head[2], statements


def is_check(text):
    return CHECK.match(text + " ") or PIPED_CHECK.search(text)


def ignored(statements, is_condition):
    """Yields the statements whose failure has no effect, with the reason."""
    for i, (first, last, text) in enumerate(statements):
        rest = [s[2] for s in statements[i + 1:]]
        # The last statement of a branch is also the last one of its function.
        while rest and rest[0] == "else" and "fi" in rest:
            rest = rest[rest.index("fi"):]
        is_last = all(s == "fi" for s in rest)
        loop = re.match(r"for .*?; do (.*); done$", text)
        parts = (loop[1] if loop else text).split(" && ")
        if "||" in text or (is_last and not loop) or rest[:1] == ["return"]:
            continue
        if len(parts) > 1 and is_check(parts[0]) and is_check(parts[-1]):
            yield first, last, "a false left side of && is ignored: write one check a line"
        elif parts[0].startswith("! ") and len(parts) == 1:
            yield first, last, "the status of ! is ignored: use run !"
        elif is_condition and len(parts) == 1 and is_check(parts[0]):
            yield first, last, "under wait_for only the last command counts: add || return 1"


def find(paths):
    parsed = {path: list(functions(path)) for path in paths}
    waited = {path: set(WAITED.findall(open(path, errors="replace").read())) for path in paths}
    anywhere = set().union(*waited.values())
    for path in paths:
        conditions = set(anywhere if path.endswith(".bash") else waited[path])
        # What a condition calls is a condition, too.
        for name, statements in parsed[path] * 2:
            if name in conditions:
                conditions.update(s[2].split()[0] for s in statements)
        for name, statements in parsed[path]:
            for found in ignored(statements, name in conditions):
                yield (path, *found)


if __name__ == "__main__":
    findings = [f"{path}:{line}: {why}" for path, line, _, why in find(sys.argv[1:])]
    sys.exit("\n".join(findings) or None)

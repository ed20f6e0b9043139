"""Prints what programs may depend on, a line for each name, parameter, field and flag.

    tests/lib/public_names.py CHECKOUT BUILD

An addition to an interface only adds lines.
"""
import importlib
import inspect
import json
import pathlib
import re
import subprocess
import sys
import tempfile

root, build = map(pathlib.Path, sys.argv[1:3])


def output(*words):
    return subprocess.run(words, check=True, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout


def parameters(name, function):
    try:
        found = [p for p in inspect.signature(function).parameters.values() if p.name != "self"]
    except (TypeError, ValueError):
        return
    needed = 0
    for i, p in enumerate(found):
        is_positional = p.kind in (p.POSITIONAL_ONLY, p.POSITIONAL_OR_KEYWORD)
        if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD):
            yield f"{name}({i}: {p.name})" if is_positional else f"{name}({p.name}=)"
            needed += p.default is p.empty
    yield from (f"{name} needs at most {count}" for count in range(needed, min(needed + 2, len(found)) + 1))


def python():
    sys.dont_write_bytecode = True
    sys.path.insert(0, str(root / "client/python"))
    for module in map(importlib.import_module, ["cofre", "cofre.aio", "cofre.transactions"]):
        own = [n for n, v in vars(module).items() if getattr(v, "__module__", "") == module.__name__ or n == "client"]
        for name in getattr(module, "__all__", own):
            value, path = getattr(module, name), f"python {module.__name__}.{name}"
            if name.startswith("_"):
                continue
            yield path
            if inspect.isfunction(value):
                yield from parameters(path, value)
            bases = [base for base in getattr(value, "__mro__", []) if base.__module__.startswith("cofre")]
            for member in {member for base in bases for member in vars(base)}:
                if member.startswith("_"):
                    continue
                yield f"{path}.{member}"
                if inspect.isroutine(getattr(value, member)):
                    yield from parameters(f"{path}.{member}", getattr(value, member))


def c():
    for header in sorted((root / "client/include").glob("*.h")):
        with tempfile.NamedTemporaryFile("r") as prototypes:
            output("gcc", "-fsyntax-only", "-aux-info", prototypes.name, "-I", header.parent, "-xc", header)
            yield from ("c " + line for line in re.findall(r"\*/ extern (.*\bcofre_.*);", prototypes.read()))
        text = " ".join(output("gcc", "-E", "-P", "-I", header.parent, header).split())
        for kind, name, body in re.findall(r"(struct|enum) (cofre_\w+ )?\{([^{}]*)\}", text):
            parts = [part.strip() for part in body.split(";" if kind == "struct" else ",")]
            if name or parts[0].startswith("COFRE_"):
                yield from (f"c {kind} {name}{i}: {part}" for i, part in enumerate(parts) if part)
        yield from ("c " + name for name in re.findall(r"^#define (COFRE_\w+)[( ]", header.read_text(), re.M))


def flags(words, text):
    for short, name in re.findall(r"^ +(?:(-\w), )?(--[\w-]+)", text, re.M):
        yield from (" ".join([*words, flag]) for flag in (short, name) if flag)


def commands(*words):
    text = output(build / "cofrectl", *words, "--help")
    yield " ".join(["cofrectl", *words])
    yield from flags(["cofrectl", *words], text.partition("\nFlags:")[2])
    for group in re.findall(r"^[A-Z].* [Cc]ommands:?\n((?:  .*\n)+)", text, re.M):
        for word in re.findall(r"^  ([a-z][\w-]*)", group, re.M):
            yield from commands(*words, word) if word not in ("help", "options") else []


def programs():
    for words in ([], ["grpc-proxy", "start"], ["gateway", "start"]):
        yield from flags(["cofre", *words], output(build / "cofre", *words, "--help"))
    yield from commands()
    yield from flags(["cofrectl"], output(build / "cofrectl", "options"))


def chart(schema, path):
    for name, inner in schema.get("properties", {}).items():
        yield f"chart {path}{name}"
        yield from chart(inner, f"{path}{name}.")


def rpcs():
    for file in root.glob("node/**/rpcs.h"):
        for service, method, rest in re.findall(r"^ +X\((\w+), +(\w+),(.*)", file.read_text(), re.M):
            yield f"rpc {service}/{method}"
            yield from ("route /v3/" + path for path in re.findall(r'PATH\("(.*?)"', rest))


values = json.loads((root / "helm/cofre/values.schema.json").read_text())
print("\n".join(sorted({*python(), *c(), *programs(), *chart(values, ""), *rpcs()})))

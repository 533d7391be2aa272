"""Turns the items of a release into calls of the macros in tests/integration/released."""

import contextlib
import dataclasses
import pathlib
import re
import string
from collections.abc import Iterator

from released_api.release import Item, Json, Key, Release, is_hidden
from released_api.syntax import Syntax, Unnamed, listed, parameter_names

# Rustdoc does not say whether the future of an `async fn` is `Send`. These functions' futures are not.
NOT_SEND = set(pathlib.Path(__file__).with_name("not_send.txt").read_text().split())
# Programs cannot name these traits, or do not rely on them.
IGNORED_TRAITS = {"Drop", "Freeze", "RefUnwindSafe", "StructuralPartialEq", "TrivialClone", "Unpin", "UnsafeUnpin", "UnwindSafe"}


@dataclasses.dataclass(frozen=True, order=True)
class Check:
    """A statement about the item at `path`. Checks that differ only in their members are merged."""

    path: str
    opening: str
    closing: str = ""
    members: tuple[str, ...] = ()


def checks(release: Release, names: dict[Key, str | None]) -> Iterator[Check]:
    for key, paths in release.paths().items():
        for path in paths:
            module, _, name = path.rpartition("::")
            yield Check(module, f"use {module}::{{", "};", (f"{name} as _,",))
            if item := release.definitions.get(key):
                yield from definition(item, path, Syntax(item.crate, names))
    for crate in release.crates.values():
        for item in crate.items():
            if item.kind == "impl" and not (is_hidden(item.json) or item.inner["blanket_impl"] or item.inner["is_negative"]):
                with contextlib.suppress(Unnamed):
                    yield from implementation(item, Syntax(crate, names), set(release.roots))


def definition(item: Item, path: str, syntax: Syntax) -> Iterator[Check]:
    """Checks a type or a trait under the one name that the list uses for it, and that `path` is the same item."""
    name = syntax.names[item.key] or path
    if item.kind == "function":
        yield from function(item, path, path, syntax)
    elif item.kind in ("constant", "static"):
        yield Check(path, f"constant!({path}: {syntax.inferring().type(item.inner['type'])});")
    elif item.kind == "trait":
        yield from trait(item, name, syntax)
        if path != name:
            yield Check(path, f"same_trait!({path}, {name});")
    elif item.kind != "module":
        # One instance of a generic type stands for all.
        instance = {each: "'static" if each.startswith("'") else "()" for each in parameter_names(item.inner["generics"])}
        arguments = listed("<", instance.values(), ">")
        syntax = syntax.replacing(instance | {"Self": name + arguments}).inferring()
        if item.kind == "type_alias":
            yield Check(path, f"same_type!({path}{arguments}, {syntax.type(item.inner['type'])});")
            return
        yield from (structure if item.kind == "struct" else enumeration)(item, name, syntax)
        if path != name:
            yield Check(path, f"same_type!({path}{arguments}, {name}{arguments});")


def fields(item: Item, syntax: Syntax) -> tuple[str, dict[str, str], bool]:
    """The form of a struct or a variant, the types of its public fields, and whether it may have more fields."""
    kind = item.inner["kind"]
    form, body = ("unit", []) if isinstance(kind, str) else next(iter(kind.items()))
    numbers = body if isinstance(body, list) else body["fields"] + [None] * body["has_stripped_fields"]
    types = {re.sub("^(type|return)$", r"r#\1", field.name): syntax.type(field.inner) for field in item.visible(numbers)}
    return form, types, len(types) < len(numbers) or "non_exhaustive" in item.json["attrs"]


def structure(item: Item, path: str, syntax: Syntax) -> Iterator[Check]:
    form, types, is_open = fields(item, syntax)
    if types or not is_open:
        members = tuple(f"{name}: {type}," for name, type in types.items())
        yield Check(path, f"fields!({syntax.name('Self')} {{", "..});" if is_open else "});", members)
    if form in ("unit", "tuple") and not is_open:
        constructor = f"fn({', '.join(types.values())}) -> _" if form == "tuple" else "_"
        yield Check(path, f"const _: () = {{ let _: {constructor} = {path}; }};")


def enumeration(item: Item, path: str, syntax: Syntax) -> Iterator[Check]:
    variants = item.visible(item.inner["variants"])
    for variant in variants:
        form, types, is_open = fields(variant, syntax)
        if is_open or form == "struct":
            body = listed(" { ", [*(f"{name}: {type}" for name, type in types.items()), *[".."] * is_open], " }") or " {}"
        else:
            body = listed("(", types.values(), ")")
        yield Check(path, f"variants!({syntax.name('Self')} {{", "});", (f"{variant.name}{body},",))
    if len(variants) == len(item.inner["variants"]) and "non_exhaustive" not in item.json["attrs"]:
        yield Check(path, f"exhaustive!({syntax.name('Self')} {{ {', '.join(variant.name for variant in variants)} }});")


def function(item: Item, path: str, callee: str, syntax: Syntax, *outer: Json) -> Iterator[Check]:
    """`outer` is the generics of a method's `impl` block."""
    header, signature, generics = item.inner["header"], item.inner["sig"], item.inner["generics"]
    try:
        predicates = listed(" where ", syntax.predicates(*outer, generics))
    except Unnamed:
        return
    inputs = []
    # The names of parameters are no part of the interface, and differ between releases.
    for name, (_, node) in zip(string.ascii_lowercase, signature["inputs"], strict=False):
        try:
            inputs.append(f"{name}: {syntax.type(node)}")
        except Unnamed:
            inputs.append(name)
    output = signature["output"] or {"tuple": []}
    result = syntax.inferring().type(output)
    if header["is_async"]:
        result = f"impl Future<Output = {result}>" + " | Send" * ((f"{path}::{item.name}" if outer else path) not in NOT_SEND)
    elif "impl_trait" in output:
        with contextlib.suppress(Unnamed):
            result = "impl " + " | ".join(bound for bound in syntax.inferring().bounds(output["impl_trait"]) if not bound.startswith("'"))
    callee += listed("::<", (name for name in parameter_names(generics) if not name.startswith("'")), ">")
    declared = listed("[", parameter_names(*outer, generics), "]")
    yield Check(path, f"function!({callee}, {'const ' * header['is_const']}fn{declared}({', '.join(inputs)}) -> {result}{predicates});")


def implementation(item: Item, syntax: Syntax, crates: set[str]) -> Iterator[Check]:
    generics, implemented = item.inner["generics"], item.inner["trait"]
    subject = syntax.type(item.inner["for"])
    syntax = syntax.replacing({"Self": subject})
    members = item.visible(item.inner["items"])
    if implemented is None:
        path = subject.partition("<")[0].removeprefix("dyn ")
        prefix = path if path == subject else f"<{subject}>"
        for member in members:
            if member.kind == "function":
                yield from function(member, path, f"{prefix}::{member.name}", syntax, generics)
            else:
                yield Check(path, f"constant!({prefix}::{member.name}: {syntax.inferring().type(member.inner['type'])});")
    elif implemented["path"].rpartition("::")[2] not in IGNORED_TRAITS:
        types = [f"{member.name} = {syntax.type(member.inner['type'])}" for member in members if member.kind == "assoc_type"]
        bound, declared = syntax.path(implemented, types), parameter_names(generics)
        # A bound cannot elide a lifetime.
        bound = re.sub("&(?!')", "&'static ", bound) if implemented["args"] else bound
        if bound == "serde::Deserialize<'de>" and "'de" not in subject:
            bound, declared = "serde::de::DeserializeOwned", [name for name in declared if name != "'de"]
        path = next((match[0] for match in re.finditer(r"(\w+)(::\w+)+", f"{subject} {bound}") if match[1] in crates), "")
        if path:
            # Rustdoc leaves the bounds of the type's definition out of its impls of `Send` and `Sync`.
            own = [item.crate.item(item.inner["for"]["resolved_path"]["id"]).inner["generics"]] if item.inner["is_synthetic"] else []
            closing = listed(" where ", syntax.predicates(generics, *own)).replace(" + ?Sized", "") + ");"
            yield Check(path, f"implements!({listed('for[', declared, '] ')}{subject}:", closing, (f"{bound},",))


def trait(item: Item, path: str, syntax: Syntax) -> Iterator[Check]:
    supertraits = listed(": ", syntax.bounds(item.inner["bounds"]))
    if item.inner["is_dyn_compatible"]:
        yield Check(path, f"const _: Option<&dyn {path}> = None;")
    required: list[str] = []
    provided: list[str] = []
    for member in map(item.crate.item, item.inner["items"]):
        if not member.inner["has_body"]:
            required.append(method(member, syntax))
        elif not is_hidden(member.json):
            with contextlib.suppress(Unnamed):
                provided.append(method(member, syntax))
    opening = "\n    ".join([f"implementable!({path}{supertraits} {{", *required])
    yield Check(path, f"{opening}\n}} provided {{", "});", tuple(provided))


def method(item: Item, syntax: Syntax) -> str:
    """A trait's method as an implementation would write it."""
    signature, generics = item.inner["sig"], item.inner["generics"]
    declared, output = parameter_names(generics), signature["output"]
    is_async = "'async_trait" in declared
    if is_async:
        # Undoes `#[async_trait]`, which names every lifetime and returns `Pin<Box<dyn Future<Output = T>>>`.
        added = {name: "'_" for name in declared if re.fullmatch(r"'life\d+|'async_trait", name)}
        syntax, declared = syntax.replacing(added), [name for name in declared if name not in added]
        for _ in ("Pin", "Box"):
            output = output["resolved_path"]["args"]["angle_bracketed"]["args"][0]["type"]
        output = output["dyn_trait"]["traits"][0]["trait"]["args"]["angle_bracketed"]["constraints"][0]["binding"]["equality"]["type"]
    inputs = ", ".join(f"{'self' if name == 'self' else '_'}: {syntax.type(node)}" for name, node in signature["inputs"])
    result = f" -> {syntax.type(output)}" if output else ""
    predicates = listed(" where ", (each for each in syntax.predicates(generics) if not each.endswith(("'async_trait", "'_"))))
    return f"{'async ' * is_async}fn {item.name}{listed('<', declared, '>')}({inputs}){result}{predicates} {{ any() }}"

"""Writes rustdoc's types, bounds and generics as Rust, with public paths."""

import dataclasses
import re
from collections.abc import Iterable

from released_api.release import Crate, Json, Key

PRELUDE = re.compile(
    "AsMut|AsRef|Box|Clone|Copy|Default|DoubleEndedIterator|Eq|ExactSizeIterator|Extend|Fn|FnMut|FnOnce|From|FromIterator|Future|Into"
    "|IntoIterator|Iterator|Option|Ord|PartialEq|PartialOrd|Send|Sized|String|Sync|ToString|TryFrom|Vec"
)
# Rustdoc gives the private path of a dependency's item. These are the public paths that `foreign_path` guesses wrong.
FOREIGN = {
    "aws_sdk_kms::KeyMetadata": "aws_sdk_kms::types::KeyMetadata",
    "aws_sdk_s3::LifecycleRule": "aws_sdk_s3::types::LifecycleRule",
    "aws_sigv4::SigningSettings": "aws_sigv4::http_request::SigningSettings",
    "foldhash::RandomState": "foldhash::fast::RandomState",
    "futures::BoxFuture": "futures::future::BoxFuture",
    "http::Builder": "http::request::Builder",
    "kube_client::Error": "kube::Error",
    "kube_client::KubeconfigError": "kube::config::KubeconfigError",
    "kube_client::config::incluster_config::Error": "kube::config::InClusterError",
    "prost::DecodeContext": "prost::encoding::DecodeContext",
    "prost::WireType": "prost::encoding::WireType",
    "rustls_pki_types::CertificateDer": "rustls::pki_types::CertificateDer",
    "rustls_pki_types::PrivateKeyDer": "rustls::pki_types::PrivateKeyDer",
    "serde::DeserializeOwned": "serde::de::DeserializeOwned",
    "serde_json::RawValue": "serde_json::value::RawValue",
    "std::collections::Iter": "std::collections::btree_map::Iter",
    "std::result::Result": "Result",
    "tokio::AsyncWrite": "tokio::io::AsyncWrite",
    "toml::Error": "toml::de::Error",
    "zip::ZipError": "zip::result::ZipError",
}


class Unnamed(Exception):
    """The release offered no path for a type or trait."""


def foreign_path(definition: str) -> str:
    crate, *modules, name = definition.split("::")
    if crate in ("core", "alloc", "std"):
        guess = name if PRELUDE.fullmatch(name) else f"std::{modules[0]}::{name}"
    else:
        guess = f"{crate.removesuffix('_core')}::{name}"
    return FOREIGN.get(definition) or FOREIGN.get(guess, guess)


def listed(opening: str, parts: Iterable[str], closing: str = "") -> str:
    """The parts with commas between them, or nothing if there are none."""
    text = ", ".join(parts)
    return opening + text + closing if text else ""


@dataclasses.dataclass(frozen=True)
class Syntax:
    crate: Crate
    # The path of each definition of the release, or None if it was not offered.
    names: dict[Key, str | None]
    # Replacements for `Self`, type parameters and lifetimes.
    replaced: dict[str, str] = dataclasses.field(default_factory=dict)
    # Whether a type without a path is written as `_`. Otherwise it raises `Unnamed`.
    infers: bool = False

    def replacing(self, replaced: dict[str, str]) -> "Syntax":
        return dataclasses.replace(self, replaced=self.replaced | replaced)

    def inferring(self) -> "Syntax":
        return dataclasses.replace(self, infers=True)

    def name(self, name: str) -> str:
        return self.replaced.get(name, name)

    def type(self, node: Json) -> str:
        try:
            return self.named_type(node)
        except Unnamed:
            if self.infers:
                return "_"
            raise

    def named_type(self, node: Json) -> str:
        [(kind, inner)] = node.items()
        match kind:
            case "primitive" | "generic":
                return self.name(inner)
            case "resolved_path":
                return self.path(inner)
            case "tuple":
                return f"({', '.join(map(self.type, inner))}{',' * (len(inner) == 1)})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                lifetime = self.name(inner["lifetime"] or "'_")
                target = self.type(inner["type"])
                target = f"({target})" if target.startswith(("dyn ", "impl ")) and " + " in target else target
                return "&" + ("" if lifetime == "'_" else f"{lifetime} ") + ("mut " if inner["is_mutable"] else "") + target
            case "dyn_trait":
                lifetimes = [self.name(inner["lifetime"])] if inner["lifetime"] else []
                return "dyn " + " + ".join([*map(self.trait, inner["traits"]), *lifetimes])
            case "impl_trait" if self.infers:
                raise Unnamed
            case "impl_trait":
                return "impl " + " + ".join(self.bounds(inner))
            case "function_pointer":
                inputs = [node for _, node in inner["sig"]["inputs"]]
                return binder(inner) + "fn" + self.call(inputs, inner["sig"]["output"])
            case "qualified_path" if inner["trait"]["path"]:
                return f"<{self.type(inner['self_type'])} as {self.path(inner['trait'])}>::{inner['name']}"
            case "qualified_path":
                return f"{self.type(inner['self_type'])}::{inner['name']}"
        raise NotImplementedError(kind)

    def call(self, inputs: list[Json], output: Json) -> str:
        return f"({', '.join(map(self.type, inputs))})" + (f" -> {self.type(output)}" if output else "")

    def path(self, path: Json, constraints: Iterable[str] = ()) -> str:
        key = self.crate.key(path["id"])
        name = self.names[key] if key in self.names else foreign_path(key[1])
        if name is None:
            raise Unnamed
        arguments = path["args"] or {}
        if call := arguments.get("parenthesized"):
            return name + self.call(call["inputs"], call["output"])
        angled = arguments.get("angle_bracketed", {"args": [], "constraints": []})
        return name + listed("<", [*map(self.argument, angled["args"]), *map(self.constraint, angled["constraints"]), *constraints], ">")

    def argument(self, argument: Json) -> str:
        return self.name(argument["lifetime"]) if "lifetime" in argument else self.type(argument["type"])

    def constraint(self, constraint: Json) -> str:
        binding = constraint["binding"]
        if "equality" in binding:
            return f"{constraint['name']} = {self.type(binding['equality']['type'])}"
        return f"{constraint['name']}: {' + '.join(self.bounds(binding['constraint']))}"

    def trait(self, bound: Json) -> str:
        return binder(bound) + ("?" if bound.get("modifier") == "maybe" else "") + self.path(bound["trait"])

    def bounds(self, bounds: list[Json]) -> list[str]:
        return [self.name(bound["outlives"]) if "outlives" in bound else self.trait(bound["trait_bound"]) for bound in bounds if "use" not in bound]

    def predicates(self, *generics: Json) -> list[str]:
        """All bounds, as the parts of a `where` clause."""
        bounded = []
        for parameter in parameters(*generics):
            kind = parameter["kind"]
            bounded.append((parameter["name"], kind["lifetime"]["outlives"] if "lifetime" in kind else self.bounds(kind["type"]["bounds"])))
        for predicate in (predicate for each in generics for predicate in each["where_predicates"]):
            if bound := predicate.get("bound_predicate"):
                bounded.append((binder(bound) + self.type(bound["type"]), self.bounds(bound["bounds"])))
            else:
                bounded.append((predicate["lifetime_predicate"]["lifetime"], predicate["lifetime_predicate"]["outlives"]))
        return [f"{subject}: {' + '.join(bounds)}" for subject, bounds in bounded if bounds]


def binder(node: Json) -> str:
    return listed("for<", (parameter["name"] for parameter in node["generic_params"]), "> ")


def parameters(*generics: Json) -> list[Json]:
    """The generic parameters that have names, lifetimes first."""
    declared = [parameter for each in generics for parameter in each["params"] if not parameter["name"].startswith(("impl ", "'_"))]
    return sorted(declared, key=lambda parameter: "lifetime" not in parameter["kind"])


def parameter_names(*generics: Json) -> list[str]:
    return [parameter["name"] for parameter in parameters(*generics)]

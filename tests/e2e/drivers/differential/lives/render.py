"""Writes a configuration as Terraform files, and a life as a reproduction."""

import difflib
import json
import shlex
import textwrap

from .model import (
    VARIABLE,
    Instances,
    Kind,
    Life,
    Module,
    Node,
    Step,
    Trait,
    Use,
    all_nodes,
    kinds,
)

PROVIDER = 'variable "world" {}\nprovider "test" { world = var.world }'
# The attribute that a reference reads if it does not read `id`.
RESULTS = {Kind.THING: "tags", Kind.LEGACY: "value", Kind.DATA: "tags"}
# The argument whose change is an update.
UPDATED = {Kind.BUILTIN: "input", Kind.THING: "tags", Kind.LEGACY: "item"}
# The argument whose change is a replacement.
REPLACED = {Kind.BUILTIN: "triggers_replace", Kind.THING: "kind"}


def configurations(life: Life) -> list[dict[str, str]]:
    """The files of each step, by path."""
    # The state can need the provider, or hold sensitive values, after their nodes are gone.
    nodes = all_nodes(life)
    has_actions = any(node.triggers for node in nodes)
    head = [PROVIDER] if has_actions or kinds(life) & {Kind.THING, Kind.LEGACY, Kind.DATA} else []
    sensitive = any(Trait.SENSITIVE in node.traits for node in nodes)
    return [files(step, head, sensitive) for step in life]


def files(step: Step, head: list[str], sensitive: bool) -> dict[str, str]:
    root = step.root
    body = guard(root, step) + declarations(root, is_root=True)
    blocks = {"main.tf": head + body + outputs(root, sensitive)}
    for node in root.all_nodes():
        if node.body:
            body = guard(node.body, step) + declarations(node.body, is_root=False)
            body += outputs(node.body, sensitive=False)
            blocks[f"m{node.uid}/main.tf"] = ['variable "in" {}', *body]
    return {path: "\n".join(texts) + "\n" for path, texts in blocks.items()}


def guard(module: Module, step: Step) -> list[str]:
    if any(Trait.GUARDED in node.traits for node in module.nodes):
        return [block("locals", [f"guarded = {json.dumps(step.is_guarded)}"])]
    return []


def block(head: str, lines: list[str]) -> str:
    if len(lines) == 1 and "\n" not in lines[0]:
        return f"{head} {{ {lines[0]} }}"
    return "\n".join([f"{head} {{", *(textwrap.indent(line, "  ") for line in lines), "}"])


def declarations(module: Module, is_root: bool) -> list[str]:
    earlier: dict[int, Node] = {}
    texts = []
    for node in module.nodes:
        texts.append(declaration(node, expressions(node, earlier, is_root), is_root))
        texts += actions(node)
        earlier[node.uid] = node
    return texts + module.blocks


def outputs(module: Module, sensitive: bool) -> list[str]:
    nodes = module.nodes
    values = {
        "id": reference(nodes[-1], reads_id=True) if nodes else "0",
        "output": reference(nodes[0], reads_id=False) if nodes else "0",
    }
    values |= {n.name: reference(n, reads_id=False) for n in nodes if Trait.OWN_OUTPUT in n.traits}
    rest = ["sensitive = true"] if sensitive else []
    return [block(f'output "{name}"', [f"value = {it}", *rest]) for name, it in values.items()]


def reference(node: Node, reads_id: bool, key: str = "") -> str:
    if node.kind is Kind.LOCAL:
        return node.address
    attribute = "id" if reads_id else RESULTS.get(node.kind, "output")
    if has_store(node) and not reads_id:
        attribute = "store.sensitive_output" if Trait.SENSITIVE in node.traits else "store.output"
    if node.repeat is None or key:
        return f"{node.address}{key}.{attribute}"
    if isinstance(node.repeat, int):
        return f"{node.address}[*].{attribute}"
    return f"[for x in {node.address} : x.{attribute}]"


def has_store(node: Node) -> bool:
    return node.kind is Kind.BUILTIN and Trait.STORE in node.traits


def own_key(node: Node) -> str:
    if node.repeat is None:
        return "0"
    return "count.index" if isinstance(node.repeat, int) else "each.key"


def expressions(node: Node, earlier: dict[int, Node], is_root: bool) -> dict[Use, str]:
    """A tuple expression for each argument that the node sets."""
    uses: dict[Use, list[str]] = {use: [] for use in Use}
    value = f'"v{node.updates}"'
    uses[Use.UPDATING].append(f"sensitive({value})" if Trait.SENSITIVE in node.traits else value)
    uses[Use.REPLACING].append(f'"r{node.replacements}"')
    if Trait.UNKNOWN in node.traits:
        uses[Use.UPDATING].append("substr(timestamp(), 0, 1)")
    for link in node.links:
        if link.target == VARIABLE and not is_root:
            uses[Use.REPLACING if link.use is Use.REPLACING else Use.UPDATING].append("var.in")
        if not (other := earlier.get(link.target)):
            continue
        key = other.keys[0] if link.instances is Instances.FIRST and other.keys else ""
        if link.instances is Instances.SAME_KEY and node.repeat and {*node.keys} <= {*other.keys}:
            key = f"[{own_key(node)}]"
        read = reference(other, link.reads_id, key)
        is_replaceable = node.kind.is_managed and Trait.KEPT_UNREPLACED not in node.traits
        can_trigger = is_replaceable and other.kind.is_managed and other.keys
        if link.use in (Use.UPDATING, Use.REPLACING):
            uses[link.use].append(read)
        elif link.use is Use.REPLACE_TRIGGERED_BY and can_trigger:
            is_whole = link.instances is Instances.ALL or (other.repeat is not None and not key)
            uses[link.use].append(other.address if is_whole else read)
        else:
            uses[Use.DEPENDS_ON].append(other.address)
    return {use: f"[{', '.join(items)}]" for use, items in uses.items() if items}


def as_string(expression: str) -> str:
    # Without quotes, the text does not double in length along a chain of references.
    return f'replace(jsonencode({expression}), "\\"", "")'


def declaration(node: Node, uses: dict[Use, str], is_root: bool) -> str:
    updating, replacing = uses[Use.UPDATING], uses[Use.REPLACING]
    both = f"[{updating}, {replacing}]"
    head = f'resource "{node.kind}"'
    match node.kind:
        case Kind.LOCAL:
            return block("locals", [f"{node.name} = {both}"])
        case Kind.MODULE:
            head = "module"
            lines = [f'source = "{"." if is_root else ".."}/m{node.uid}"', f"in = {both}"]
        case Kind.DATA:
            head = 'data "test_thing"'
            lines = [f'name = "shared${{substr(jsonencode({both}), 0, 0)}}"']
        case Kind.BUILTIN:
            lines = [f"input = {updating}", f"triggers_replace = {replacing}"]
            lines += store(node, updating)
        case Kind.THING:
            lines = [f'name = "{node.uid}-${{{own_key(node)}}}"', f"kind = {as_string(replacing)}"]
            lines.append(f"tags = {{ v = {as_string(updating)} }}")
        case Kind.LEGACY:
            lines = ["legacy = true", 'breaks = "apply_empty"']
            lines.append(block("item", [f"value = {as_string(both)}"]))
    if isinstance(node.repeat, int):
        lines.append(f"count = {node.repeat}")
    elif node.repeat:
        lines.append(f"for_each = toset({json.dumps(node.repeat)})")
    if Use.DEPENDS_ON in uses:
        lines.append(f"depends_on = {uses[Use.DEPENDS_ON]}")
    if node.kind.is_managed:
        lines += lifecycle(node, uses) + provisioners(node)
    return block(f'{head} "{node.name}"', lines)


def store(node: Node, value: str) -> list[str]:
    if not has_store(node):
        return []
    lines = [f"input = {value}"]
    if Trait.STORE_VERSION in node.traits:
        lines.append(f"version = {node.updates // 2}")
    if Trait.STORE_REPLACES in node.traits and Trait.KEPT_UNREPLACED not in node.traits:
        lines.append("replace = true")
    if Trait.SENSITIVE in node.traits:
        lines.append("sensitive = true")
    return [block("store", lines)]


def actions(node: Node) -> list[str]:
    texts = []
    for index, trigger in enumerate(node.triggers):
        lines = [f'name = "a{node.uid}-{index}"']
        if trigger.uses_caller:
            lines.append('messages = ["for ${caller.id}"]')
        if trigger.fails:
            lines.append('fail_on = "invoke"')
        config = "\n".join(["config {", *(f"  {line}" for line in lines), "}"])
        texts.append(block(f'action "test_act" "a{node.uid}_{index}"', [config]))
    return texts


def lifecycle(node: Node, uses: dict[Use, str]) -> list[str]:
    lines = []
    if Trait.CREATE_BEFORE_DESTROY in node.traits:
        lines.append("create_before_destroy = true")
    ignored = [UPDATED[node.kind]] if Trait.IGNORE_CHANGES in node.traits else []
    if Trait.KEPT_UNREPLACED in node.traits and node.kind in REPLACED:
        ignored.append(REPLACED[node.kind])
    if ignored:
        lines.append(f"ignore_changes = [{', '.join(ignored)}]")
    if Use.REPLACE_TRIGGERED_BY in uses:
        lines.append(f"replace_triggered_by = {uses[Use.REPLACE_TRIGGERED_BY]}")
    if node.traits & {Trait.KEPT, Trait.KEPT_UNREPLACED}:
        lines.append("destroy = false")
    if Trait.GUARDED in node.traits:
        lines.append("prevent_destroy = local.guarded")
    for index, trigger in enumerate(node.triggers):
        settings = [f"events = [{', '.join(trigger.events)}]"]
        settings.append(f"actions = [action.test_act.a{node.uid}_{index}]")
        if trigger.on_failure:
            settings.append(f"on_failure = {trigger.on_failure}")
        lines.append(block("action_trigger", settings))
    return [block("lifecycle", lines)] if lines else []


def provisioners(node: Node) -> list[str]:
    def provisioner(when: str) -> str:
        command = f"case {when}{node.uid}-${{{own_key(node)}}} in $FAIL) exit 1; esac"
        return block('provisioner "local-exec"', [f"when = {when}", f'command = "{command}"'])

    if Trait.PROVISIONERS not in node.traits:
        return []
    return [provisioner("create"), provisioner("destroy")]


def reproduction(life: Life) -> str:
    """The whole life as text: new files in full, edits as diffs, and the commands."""
    lines: list[str] = []
    written: dict[str, str] = {}
    program = "plumb"
    for step, configuration in zip(life, configurations(life), strict=True):
        if program == "terraform" and not step.precedes_migration:
            lines.append("$ plumb migrate")
        program = "terraform" if step.precedes_migration else "plumb"
        for path, text in configuration.items():
            if path not in written:
                lines += [f"# write {path}", *text.splitlines()]
            elif text != written[path]:
                diff = difflib.unified_diff(written[path].splitlines(), text.splitlines())
                lines += [f"# edit {path}", *(line.rstrip() for line in list(diff)[2:])]
        written |= configuration
        if step.drift:
            verb = "delete" if step.drift.deletes else "retag"
            lines.append(f"# {verb} the remote objects named {step.drift.names}")
        failing = f"FAIL={shlex.quote(step.failing)} " if step.failing else ""
        if step.saves_plan:
            plan = shlex.join([program, "plan", "-out=plan", *step.flags])
            lines.append(f"$ {plan} && {failing}{program} apply plan")
        else:
            lines.append(f"$ {failing}{shlex.join([program, 'apply', *step.flags])}")
    return "\n".join(lines)

"""The ways in which surroundings vary, as shell text.

`$TOP` is a temporary folder, `$ROOT` the root module in it, and `$MODULES` the names of its child
modules. `tf` runs the program. The first choice of each dimension is the plain one.
"""

from enum import StrEnum, auto


class Dimension(StrEnum):
    NAME = auto()
    MODULES = auto()
    FILES = auto()
    DATA = auto()
    ENTRY = auto()
    PWD = auto()
    ACCESS = auto()
    STREAMS = auto()
    APPLY = auto()
    OUTPUT = auto()
    TASK = auto()


def each_module(command: str) -> str:
    return f"for m in $MODULES; do mv $m ../shared; {command}; done"


# These choices are part of every command's shell.
SETTINGS = {
    Dimension.NAME: {
        "plain": "NAME=stack",
        "spaces": "NAME='my stack (old)'",
        "accents": "NAME=étape-ü",
        "decomposed": "NAME=e\u0301tape",
        "punctuation": "NAME='a&b#c%20[1]'",
    },
    Dimension.DATA: {
        "plain": "",
        "relative": "export TF_DATA_DIR='../.terraform données'",
        "absolute": 'export TF_DATA_DIR="$TOP/.terraform/deep"',
        "behind-link": 'export TF_DATA_DIR="$TOP/alias/../.terraform"',
    },
    Dimension.ENTRY: {
        "plain": "FROM=$ROOT",
        "linked-folder": "FROM=$TOP/alias",
        "linked-parent": "FROM=$TOP/checkout/$NAME",
        "chdir": "FROM=$TOP CHDIR=repo/$NAME",
        "chdir-to-link": "FROM=$TOP/repo CHDIR=$TOP/alias",
        "chdir-from-link": "FROM=$TOP/checkout CHDIR=$NAME/",
        "chdir-in-place": "FROM=$TOP/alias CHDIR=.",
    },
    Dimension.PWD: {
        "plain": "",
        "unset": "ENV=(-u PWD)",
        "stale": 'ENV=("PWD=$TOP/home")',
        "relative": "ENV=(PWD=.)",
        "alias": 'ENV=("PWD=$TOP/alias/")',
    },
}

# These choices rearrange the root module once, before the first command.
LAYOUTS = {
    Dimension.MODULES: {
        "plain": "",
        "relative-links": each_module("ln -s ../shared/$m ."),
        "absolute-links": each_module('ln -s "$TOP/checkout/shared/$m" .'),
        "chained-links": "ln -s ../shared all; " + each_module("ln -s all/$m ."),
        "linked-files": each_module("mkdir $m; ln -s ../../shared/$m/main.tf $m"),
    },
    Dimension.FILES: {
        "plain": "",
        "linked-configuration": "mv *.tf *.tfvars ../shared; ln -s ../shared/*.tf* .",
        "linked-folder": "mv assets ../shared; ln -s ../shared/assets .",
        "linked-subfolder": "mv assets/sub ../shared; ln -s ../../shared/sub assets",
        "linked-file": "mv assets/sub/a ../shared; ln -s ../../../shared/a assets/sub",
        "broken-link": "ln -s nowhere assets/broken",
        "editor-lock": "ln -s user@host.1 '.#main.tf'",
        "linked-data": "mkdir ../shared/.terraform; ln -s ../shared/.terraform .",
    },
    Dimension.ACCESS: {
        "plain": "",
        "read-only": """mkdir -p .terraform
printf 'terraform {\\n  backend "local" { path = "../terraform.tfstate" }\\n}\\n' >backend.tf
chmod a-w .""",
    },
    Dimension.OUTPUT: {
        "plain": "",
        "existing": "seq 9999 >../out/file",
        "link": "echo old >../shared/target; ln -s ../shared/target ../out/file",
        "broken-link": "ln -s ../shared/target ../out/file",
        "linked-folder": "rmdir ../out; ln -s shared ../out",
        "looping-link": "ln -s file ../out/file",
        "folder": "mkdir ../out/file",
        "missing-folder": "rmdir ../out",
        "read-only-file": "echo old >../out/file; chmod a-w ../out/file",
        "read-only-folder": "echo old >../out/file; chmod a-w ../out",
        "pipe": "mkfifo ../out/file",
        # A null device. Without the right to make one, the output is a pipe.
        "device": "mknod ../out/file c 1 3 || mkfifo ../out/file",
    },
}

# `{}` stands for a command.
STREAMS = {
    "plain": "{}",
    "terminal": "{}",
    "closed-input": "{} <&-",
    "closed-errors": "{} 2>&-",
    "piped": "true | {} 2>&1 | cat",
}

APPLIES = {
    "plain": ["tf apply -auto-approve"],
    "saved": ["tf plan -out=../saved", "tf apply ../saved"],
    "asked": ["if [ -t 0 ]; then tf apply; else tf apply <<<yes; fi"],
}

WRITES_PLAN = "tf plan -destroy -out=../out/file"
APPLIES_PLAN = "[ ! -f ../out/file ] || tf apply ../out/file"
SHARES_LOCK_FILE = """p=../plugins/example.test/a/b/1.0.0/linux_amd64; mkdir -p $p
touch $p/terraform-provider-b ../shared/lock; ln -s ../shared/lock .terraform.lock.hcl
printf 'terraform {\\nrequired_providers { b = { source = "example.test/a/b" } }\\n}\\n' >b.tf"""
IMPORTS = """printf 'import {\\nto = terraform_data.found\\nid = "x"\\n}\\n' >>main.tf"""

# One task follows the life.
TASKS = {
    "plain": [WRITES_PLAN, APPLIES_PLAN],
    "failed-plan": [WRITES_PLAN, "tf plan -var=size=large -out=../out/file", APPLIES_PLAN],
    "descriptor": ["{ tf plan -out=/dev/fd/3 && [ -s /dev/fd/3 ]; } 3>../saved"],
    "empty-name": ["tf plan -out="],
    "junit": ["tf test -junit-xml=../out/file"],
    "backup": ["tf state rm -backup=../out/file terraform_data.probe"],
    "format": ["tf fmt -recursive"],
    "generate": [IMPORTS, "tf plan -generate-config-out=./found.tf"],
    "lock": [SHARES_LOCK_FILE, 'tf init -plugin-dir="$TOP/repo/plugins"'],
    # SIGPIPE kills Terraform, while plumb finishes: the manual lists that.
    "closed-pipe": ["tf show | true; [[ $? =~ ^(0|141)$ ]]", "tf destroy -auto-approve"],
}

CHOICES = {
    **SETTINGS,
    **LAYOUTS,
    Dimension.STREAMS: STREAMS,
    Dimension.APPLY: APPLIES,
    Dimension.TASK: TASKS,
}

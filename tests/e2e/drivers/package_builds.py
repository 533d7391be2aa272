"""Tests the parts of scripts/package that only a release build or a Mac reaches, on small programs in a new folder."""

import pathlib
import runpy
import shlex
import subprocess
import sys

PACKAGE = runpy.run_path(str(pathlib.Path(__file__).resolve().parents[3] / "scripts/package"))


def is_refused(compiler: list[str], source: pathlib.Path, names: dict[pathlib.Path, str]) -> bool:
    program = source.with_suffix("")
    subprocess.run([*compiler, "-o", program, source], check=True)
    try:
        PACKAGE["refuse_local_paths"](program, names)
    except SystemExit as error:
        assert str(source) in str(error), error
        return True
    return False


def local_paths_are_remapped_or_refused(folder: pathlib.Path) -> None:
    names = {folder: "/cargo"}
    variables = PACKAGE["remapping"](names)
    c, rust = folder / "main.c", folder / "main.rs"
    c.write_text("#include <stdio.h>\nint main(void) { puts(__FILE__); }\n")
    rust.write_text("fn main() { panic!() }\n")
    assert is_refused(["cc"], c, names)
    assert not is_refused(["cc", *shlex.split(variables["CFLAGS"])], c, names)
    assert is_refused(["rustc"], rust, names)
    assert not is_refused(["rustc", *variables["CARGO_ENCODED_RUSTFLAGS"].split("\x1f")], rust, names)


def a_macos_program_is_recognised(program: pathlib.Path) -> None:
    program.write_bytes((0xFEEDFACF).to_bytes(4, "little") + (0x0100000C).to_bytes(4, "little"))
    assert PACKAGE["platform_of"](program) == ("darwin-arm64", "aarch64-apple-darwin")


scratch = pathlib.Path(sys.argv[1])
scratch.mkdir()
local_paths_are_remapped_or_refused(scratch)
a_macos_program_is_recognised(scratch / "plumb")

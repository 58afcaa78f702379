#!/usr/bin/env python3
"""Builds the Explorer as one HTML file: target/page/site/index.html.

The build needs Rust's target wasm32-unknown-unknown. If that is missing and micromamba is installed,
conda-forge's Rust is fetched into target/page. That Rust is older than the one that the workspace requires,
so the page's crates use nothing that it lacks.
"""

import argparse
import base64
import gzip
import html
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUILD = ROOT / "target/page"
SHARED = ROOT / "model/ui/src/explore/page"
#: In the order of `server.rs`.
SCRIPTS = ("address.js", "view.js", "search.js", "sandbox.js", "main.js")
STYLES = ("../../diagram/picture.css", "../../diagram/figure/figure.css", "page.css", "guarantees.css", "sandbox.css")
#: As in `main.js`. The preview of a link runs no script.
TITLE = "KataKV: a Raft-based key-value store to play with"
TARGET = "wasm32-unknown-unknown"
CONDA_RUST = "1.96.0"
ANY_RUST = "--ignore-rust-version"
PACKAGE = ("--locked", "--package", "katakv-model-page")
MODULE = (*PACKAGE, "--features", "module", "--target", TARGET)
#: The browser itself refuses every request to a network.
POLICY = (
    "default-src 'none'; script-src 'unsafe-inline' 'unsafe-eval'; style-src 'unsafe-inline'; "
    "worker-src blob:; img-src data:"
)


def run(*command: str | Path, **variables: str) -> str:
    """The output of a command. If the command fails, the build ends."""
    environment = {**os.environ, "CARGO_TARGET_DIR": str(BUILD), **variables}
    done = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, encoding="utf-8", check=False)
    if done.returncode != 0:
        sys.exit(done.returncode)
    return done.stdout.strip()


def read(file: Path) -> str:
    return file.read_text(encoding="utf-8")


def choose_rust() -> None:
    if Path(run("rustc", "--print", "target-libdir", "--target", TARGET)).is_dir():
        return
    rust = BUILD / f"rust-{CONDA_RUST}"
    if not (rust / "bin/rustc").exists():
        if not shutil.which("micromamba"):
            sys.exit(f"Rust cannot compile to WebAssembly yet. Run: rustup target add {TARGET}")
        names = ("rust", f"rust-std-{run('rustc', '--print', 'host-tuple')}", f"rust-std-{TARGET}")
        # Without their dependencies, which are a C toolchain.
        options = ("--yes", "--quiet", "--no-deps", "--channel", "conda-forge")
        run("micromamba", "create", *options, "--prefix", rust, *(f"{name}={CONDA_RUST}" for name in names))
    os.environ["PATH"] = f"{rust / 'bin'}{os.pathsep}{os.environ['PATH']}"


def foreign_crates() -> dict[Path, dict[str, Any]]:
    """The folder and the manifest of each crate of others that the module is made of."""
    tree = run("cargo", "tree", *MODULE, "--edges", "normal,no-proc-macro", "--prefix", "none")
    used = {tuple(line.split()[:2]) for line in tree.splitlines()}
    metadata = json.loads(run("cargo", "metadata", "--locked", "--format-version", "1", "--filter-platform", TARGET))
    crates = (it for it in metadata["packages"] if it["source"] and (it["name"], f"v{it['version']}") in used)
    return {Path(crate["manifest_path"]).parent: crate for crate in crates}


def build_module(registry: Path) -> None:
    flags = (
        # The parser of expressions takes much stack.
        f"-Clink-arg=-zstack-size={16 << 20}",
        # The message of a panic names its source file, but should not name this machine.
        f"--remap-path-prefix={registry}=crates",
        f"--remap-path-prefix={ROOT}=.",
    )
    run("cargo", "build", ANY_RUST, *MODULE, "--profile", "page", CARGO_ENCODED_RUSTFLAGS="\x1f".join(flags))
    module = BUILD / TARGET / "page/module.wasm"
    run("cargo", "run", ANY_RUST, *PACKAGE, "--features", "bind", "--bin", "bind", module, BUILD)


def licences(crates: dict[Path, dict[str, Any]], ui: Path) -> str:
    """Each text once, below the names of all that have it."""
    owners = {
        read(ROOT / "LICENSE"): ["KataKV", "Rust's standard library (MIT OR Apache-2.0)"],
        read(ui / "knockout-3.5.0.LICENSE"): ["Knockout 3.5.0"],
    }
    for folder, crate in crates.items():
        files = [it for it in sorted(folder.iterdir()) if it.name.upper().startswith(("LICEN", "COPY", "NOTICE"))]
        authors = ", ".join(crate["authors"]) or "its authors"
        named_only = f"Copyright {authors}. The crate has no file for its licence, whose text other crates here have."
        for text in [read(file) for file in files if file.is_file()] or [named_only]:
            owners.setdefault(text, []).append(f"{crate['name']} {crate['version']} ({crate['license']})")
    parts = (f"<h3>{html.escape(', '.join(names))}</h3><pre>{html.escape(text)}</pre>" for text, names in owners.items())
    return f'<details id="licences"><summary>Licences</summary>{"".join(parts)}</details>'


def packed(data: bytes) -> str:
    return base64.b64encode(gzip.compress(data, mtime=0)).decode()


def page(ui: Path, licence_texts: str) -> str:
    """Stateright's page with all its files, and with ours at the place where the server adds them."""
    specs = ROOT / "specs"
    traces = {file.relative_to(specs).as_posix(): read(file) for file in sorted(specs.glob("traces/*/*.trace"))}
    worker = f"const TRACES = {json.dumps(traces)};\n{read(BUILD / 'module.js')}\n{read(HERE / 'worker.js')}"
    contents = {"module": packed((BUILD / "module_bg.wasm").read_bytes()), "worker": packed(worker.encode())}
    scripts = "".join(map(read, [HERE / "file.js", *(SHARED / name for name in SCRIPTS)]))
    styles = "".join(read(SHARED / name) for name in STYLES)
    ours = (
        f"<style>{styles}</style>{read(SHARED / 'page.html')}{licence_texts}"
        f"<script>const PACKED = {json.dumps(contents)};</script><script>{scripts}</script>"
    )
    text = read(ui / "index.htm")
    for tag, inlined in {
        'lang="en_US"': 'lang="en"',
        "<title>Stateright Explorer": f'<meta http-equiv="Content-Security-Policy" content="{POLICY}" /><title>{TITLE}',
        '<link rel="stylesheet" href="app.css" />': f"<style>{read(ui / 'app.css')}</style>",
        '<script src="knockout-3.5.0.js"></script>': f"<script>{read(ui / 'knockout-3.5.0.js')}</script>",
        '<script src="app.js"></script>': f"{ours}<script>{read(ui / 'app.js')}</script>",
    }.items():
        if tag not in text:
            sys.exit(f"Stateright's page no longer has {tag}: adapt {__file__}")
        text = text.replace(tag, inlined, 1)
    return text


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    choose_rust()
    crates = foreign_crates()
    stateright = next(folder for folder, crate in crates.items() if crate["name"] == "stateright")
    build_module(stateright.parent)
    file = BUILD / "site/index.html"
    file.parent.mkdir(exist_ok=True)
    file.write_text(page(stateright / "ui", licences(crates, stateright / "ui")), encoding="utf-8")
    print(f"Open {file} in a browser. It has {file.stat().st_size:,} bytes.")


if __name__ == "__main__":
    main()

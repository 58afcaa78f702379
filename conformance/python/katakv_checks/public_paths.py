"""The public paths of the crates, with their signatures, from the pages of `cargo doc`.

cargo-semver-checks cannot replace this. It sees neither a changed type of a field or parameter, nor items that are
re-exported from another crate, as most of `katakv` is.
"""

import html
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

CRATES = ("katakv", "katakv_core", "katakv_model", "katakv_conformance")
#: The parts of a page that belong to other items.
FOREIGN = re.compile(
    r'<h2 id="(?:blanket-implementations|implementors|foreign-impls).*|<h2 id="deref-methods.*?(?=<h2 id="trait-impl)',
    re.DOTALL,
)
MEMBER = re.compile(
    r'<(?:section|span) id="(method|tymethod|associatedconstant|variant|structfield)\.([\w.]+?)(?:-\d+)?"'
    r' class="([^"]*)".*?<(?:h[34] class="code-header"|code)>(.*?)</(?:h[34]|code)>',
    re.DOTALL,
)
TRAIT = re.compile(r'<section id="impl-[^"]*-for-[^"]*".*?<h3 class="code-header">(.*?)</h3>', re.DOTALL)
#: Auto traits on which no program relies.
INCIDENTAL = re.compile(r"\b(?:Freeze|UnsafeUnpin|StructuralPartialEq|RefUnwindSafe|UnwindSafe|Unpin) for|!")
SOURCE = re.compile(r'<a class="src" href="(?:\.\./)*src/(\w+)/')


def signature(markup: str) -> str:
    """One line, without what no caller depends on: layout, and the names of arguments."""
    text = html.unescape(re.sub(r"<[^>]*>", "", markup.replace("<div", " <div")))
    text = re.sub(r"\s+", " ", text.replace("ⓘ", ""))
    text = re.sub(r"\( ", "(", re.sub(r",? \)", ")", text))
    text = re.sub(r"(?:(?<=, )|(?<=\())(?:\([\w, ]+\)|[a-z_]\w*): ", "", text)
    return re.sub(r"^(pub )?(\w+: )?", "", text.strip(" ,;"))


def complete_lists(path: str, kind: str, declaration: str, page: str) -> Iterator[str]:
    """A line for each enum, struct and variant whose members a program may list without `..`. One more member would break that
    program, also a private or hidden one, and so would `non_exhaustive`. Each of these changes makes the line disappear.
    """
    text = html.unescape(re.sub(r"<[^>]*>", "", declaration))
    members: dict[str, list[str]] = {path: []}
    for member, name, _, _ in MEMBER.findall(page):
        variant, _, field = name.partition(".field.")
        if field and not re.search(rf"#\[non_exhaustive]\s*{variant}\b", text):
            members.setdefault(f"{path}::{variant}", []).append(field)
        elif not field and member in ("variant", "structfield"):
            members[path].append(name)
    has_unlisted = "private field" in text if kind == "struct" else "some variants omitted" in text
    if has_unlisted or "#[non_exhaustive]" in text.partition("pub ")[0]:
        del members[path]
    yield from (f"{item}: has exactly {{{', '.join(sorted(names))}}}" for item, names in members.items())


def of_page(path: str, kind: str, page: str) -> Iterator[str]:
    declared = re.search(r'<pre class="rust item-decl"><code>(.*?)</code>', page, re.DOTALL)
    if declared and kind in ("fn", "type", "constant", "static"):
        # A constant may get another value.
        yield f"{path}: {signature(declared[1] if kind == 'type' else declared[1].split(' = ')[0])}"
        return
    yield f"{path}: {kind}"
    page = FOREIGN.sub("", page)
    if declared and kind in ("enum", "struct"):
        yield from complete_lists(path, kind, declared[1], page)
    for member, name, classes, markup in MEMBER.findall(page):
        if member == "variant" and ".field." not in name:
            yield f"{path}::{name}: variant {signature(markup)}"
        elif "trait-impl" not in classes:
            yield f"{path}::{name.replace('.field.', '::')}: {signature(markup.split(' = ')[0])}"
    own = re.compile(rf" for &?{path.rpartition('::')[2]}\b")
    traits = [trait for trait in map(signature, TRAIT.findall(page)) if own.search(trait)]
    yield from (f"{path}: {trait}" for trait in traits if not INCIDENTAL.search(trait))


def key(file: Path, text: str) -> tuple[str, str]:
    """What the page of an item has in common with those of its re-exports: the name, and the first sentence."""
    summary = re.search(r'<details class="toggle top-doc".*?<p>(.*?)</p>', text, re.DOTALL)
    return file.name, re.sub(r"<[^>]*>|\W", "", summary[1] if summary else "")


@cache
def definitions(pages: Path) -> dict[tuple[str, str], str]:
    """The page of each item in the crate that defines it."""
    found = {}
    for file in pages.glob("katakv*/**/*.html"):
        text = file.read_text()
        if is_definition(pages, file, text):
            found[key(file, text)] = text
    return found


def is_definition(pages: Path, file: Path, text: str) -> bool:
    source = SOURCE.search(text)
    return source is not None and source[1] == file.resolve().relative_to(pages.resolve()).parts[0]


def read(pages: Path, file: Path) -> str:
    """The page of an item's definition. That of a re-export from another crate shows the same in other words."""
    text = file.read_text()
    if leads_to := re.search(r'http-equiv="refresh" content="0;URL=([^"]+)"', text):
        return read(pages, file.parent / leads_to[1])
    if is_definition(pages, file, text):
        return text
    # A crate in between may add a conversion from a type of its own, which the definition's page cannot know.
    traits = TRAIT.finditer(FOREIGN.sub("", text))
    conversions = "".join(trait[0] for trait in traits if signature(trait[1]).startswith("impl From<"))
    return conversions + definitions(pages).get(key(file, text), text)


def of_module(pages: Path, folder: Path, path: str) -> Iterator[str]:
    """Follows the links of a module's page. Its folder also has pages for private paths."""
    index = (folder / "index.html").read_text()
    for name in re.findall(r'<dt><a class="mod" href="(\w+)/index.html"', index):
        yield from of_module(pages, folder / name, f"{path}::{name}")
    for file, kind, name in re.findall(r'<dt[^>]*><a class="\w+" href="((\w+)\.(\w+)\.html)"', index):
        yield from of_page(f"{path}::{name}", kind, read(pages, folder / file))
    for name, markup in re.findall(r'<dt id="reexport\.(\w+)">(.*?)</dt>', index):
        if item := re.search(r'href="([^"]*?(\w+)\.\w+\.html)"', markup):
            yield from of_page(f"{path}::{name}", item[2], read(pages, folder / item[1]))
        else:
            module = re.findall(r'href="([^"]*)/index.html"', markup)[0]
            yield from of_module(pages, folder / module, f"{path}::{name}")


def of_crates(pages: Path) -> set[str]:
    """`pages` is target/doc."""
    return {f"path {line}" for crate in CRATES for line in of_module(pages, pages / crate, crate)}

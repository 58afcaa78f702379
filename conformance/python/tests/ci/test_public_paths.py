"""A released type that grows loses a line of its list, unless programs could never list its members."""

import pytest
from katakv_checks.public_paths import of_page


def lines(kind, declaration, *members):
    member = "variant" if kind == "enum" else "structfield"
    sections = "".join(f'<span id="{member}.{name}" class="x"><code>{name}</code></span>' for name in members)
    return set(of_page("T", kind, f'<pre class="rust item-decl"><code>{declaration}</code></pre>{sections}'))


ENUM = lines("enum", "pub enum T { A { x } }", "A", "A.field.x")
STRUCT = lines("struct", "pub struct T { pub a }", "a")


@pytest.mark.parametrize(
    ("released", "today"),
    [
        (ENUM, lines("enum", "pub enum T { A { x }, B }", "A", "A.field.x", "B")),
        (ENUM, lines("enum", "pub enum T { A { x, y } }", "A", "A.field.x", "A.field.y")),
        (ENUM, lines("enum", "pub enum T { A { x }, // some variants omitted }", "A", "A.field.x")),
        (ENUM, lines("enum", "#[non_exhaustive]pub enum T { A { x } }", "A", "A.field.x")),
        (STRUCT, lines("struct", "pub struct T { pub a, pub b }", "a", "b")),
        (STRUCT, lines("struct", "pub struct T { pub a, /* private fields */ }", "a")),
    ],
)
def test_a_type_that_programs_may_list_completely_must_not_grow(released, today):
    assert released - today


@pytest.mark.parametrize(
    ("kind", "declaration"),
    [("enum", "#[non_exhaustive]pub enum T {}"), ("struct", "pub struct T { /* private fields */ }")],
)
def test_other_types_may_grow(kind, declaration):
    assert lines(kind, declaration, "a") < lines(kind, declaration, "a", "b")

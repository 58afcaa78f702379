"""Each kind of file, in each form in which people save it, means what its clean form means."""

import shutil

import pytest
from conftest import katakv
from katakv_checks.cluster import ROUTER, until

FORMS = {
    "clean": lambda text: text.encode(),
    "byte order mark": lambda text: text.encode("utf-8-sig"),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode(),
    "CR": lambda text: text.replace("\n", "\r").encode(),
    "UTF-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "no last line end": lambda text: text.rstrip("\n").encode(),
    "blank lines": lambda text: f"\n{text}\n \t\n".encode(),
    "comments": lambda text: f"# first\n{text}  # last\n".encode(),
    "indentation": lambda text: "".join(f" \t{line}\n" for line in text.splitlines()).encode(),
    "trailing spaces": lambda text: text.replace("\n", " \t\n").encode(),
}
every_form = pytest.mark.parametrize("form", FORMS)


def value(cluster, key):
    return cluster.ask("get", key, "--linearizable").stdout.rstrip("\n")


@every_form
def test_a_batch(shared, tmp_path, form):
    key = f"{{{form}}}"
    (tmp_path / "batch").write_bytes(FORMS[form](f'if "{key}" absent\nput "{key}" "Zoë"\nincr "{key}n"\t5\ndelete "{key}d"\n'))
    shared.ask("batch", tmp_path / "batch")
    assert (value(shared, key), value(shared, f"{key}n")) == ("Zoë", "5")


@every_form
def test_lines_to_import(shared, tmp_path, form):
    (tmp_path / "lines").write_bytes(FORMS[form](f'{{"key":"1 {form}","value":"Zoë"}}\n{{"key":"2 {form}","value":" "}}\n'))
    shared.ask("import", tmp_path / "lines")
    assert (value(shared, f"1 {form}"), value(shared, f"2 {form}")) == ("Zoë", " ")


@every_form
def test_a_session(shared, tmp_path, form):
    shared.ask("put", "session", "1", "--session", tmp_path / "clean")
    token = (tmp_path / "clean").read_text()
    (tmp_path / "saved").write_bytes(FORMS[form](token))
    assert katakv("session", "merge", tmp_path / "saved", tmp_path / "saved").stdout == token


@every_form
def test_a_configuration(shared, tmp_path, form):
    text = f'{shared.config.read_text()}[wal]\nsegment_bytes = "16MiB"\n[router]\nlisten = "redis://{shared.by_router[1]}"\ntimeout_ms = "7.5s"\n'
    (tmp_path / "c.toml").write_bytes(FORMS[form](text))
    katakv("put", f"configured {form}", "1", "--config", tmp_path / "c.toml", "--timeout-ms", "1m")
    assert value(shared, f"configured {form}") == "1"


def test_credentials(tmp_path, cluster):
    katakv("certs", tmp_path / "clean")
    for name, form in FORMS.items():
        saved = shutil.copytree(tmp_path / "clean", tmp_path / name.replace("clean", "copy"))
        for file in (file for file in saved.rglob("*") if file.is_file()):
            file.write_bytes(form(file.read_text()))
        assert "has everything already" in katakv("certs", shutil.copytree(saved, tmp_path / f"{name} again")).stderr, name
        for process, own in {0: "node0", 1: "node1", ROUTER: "router"}.items():
            cluster.stop(process, 9)
            cluster.start(process, "--credentials", saved / own)
        as_client = [*cluster.by_router, "--timeout-ms", "1m", "--credentials"]
        katakv("put", "key", name, *as_client, saved / "write")
        katakv("put", "key", name, *as_client, saved / "read", code=9)


def test_what_cannot_be_read_is_named(shared, tmp_path):
    for content, why in [(b"put a 1\nput b Zo\xeb\n", "line 2 is not UTF-8"), (b'put "a 1\n', "line 1: a quote"), (b"#\n" * 3_000_000, "longer than")]:
        (tmp_path / "batch").write_bytes(content)
        ended = shared.ask("batch", tmp_path / "batch", code=None)
        assert ended.returncode != 0 and why in ended.stderr, ended.stderr
    (tmp_path / "c.toml").write_text(f"{shared.config.read_text()}[wal]\nsegment_bytes = 64 apples\n")
    assert "line 5: segment_bytes: `64 apples` is no size" in katakv("config", "--check", tmp_path / "c.toml", code=2).stderr


def test_paths(shared, tmp_path):
    home, etc = tmp_path / "home", tmp_path / "etc"
    etc.mkdir()

    def configure(data):
        (etc / "c.toml").write_text(f'{shared.config.read_text()}[node]\nid = 0\ndata = "{data}"\nhttp = ""\n')

    configure("~/kv")
    katakv("init", "--config", "c.toml", folder=etc, HOME=str(home))
    katakv("init", "--config", "c.toml", "--data=~/other", folder=etc, HOME=str(home))
    assert (home / "kv/wal").exists() and (home / "other/wal").exists() and not (etc / "~").exists()

    configure("kv")
    katakv("init", "--config", "c.toml", folder=etc)
    said = katakv("serve", "--config", "etc/c.toml", folder=tmp_path, code=1).stderr
    assert f"{tmp_path}/kv holds no node's data" in said and f"--data {etc}/kv" in said


def test_a_stray_file_among_the_tables_is_kept_and_does_no_harm(cluster):
    cluster.ask("put", "key", "1", "--level", "all")
    cluster.stop(0)
    store = cluster.folder / "node0/store"
    (store / "tables/Thumbs.db").write_text("notes")
    (store / "tables/lost+found").mkdir()
    cluster.start(0)
    until("it answers", lambda: cluster.ask("get", "key", "--stale", "--prefer", "0", "--json").stdout.count('"n0"'))
    cluster.settle()
    assert (store / "strays/Thumbs.db").read_text() == "notes"

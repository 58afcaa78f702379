"""Each check of the soak test can fail."""

import itertools
import os
import socket
from collections import Counter
from random import Random
from types import SimpleNamespace

import pytest
from katakv_checks.cluster import TIMEOUT_SECONDS, until
from katakv_checks.soak import faults
from katakv_checks.soak.disks import mounted
from katakv_checks.soak.network import Cuts, PeerLink
from katakv_checks.soak.oracle import ABSENT, Key, Write, checksum
from katakv_checks.soak.resources import DISK_PERCENT_BEFORE_REWRITE, Series, descriptors, disk_bytes, memory_mb
from katakv_checks.soak.verdict import FAILS, HOLDS, INCONCLUSIVE, REQUIRED, check_run
from katakv_checks.soak.writer import LEVELS, Writer

OLD, NEW = Write(checksum(b"old")), Write(checksum(b"new"))
EXPIRING = Write(checksum(b"new"), 100, 110)
#: The acknowledged write, the unacknowledged ones, and reads with their times. Only the last read is wrong.
HISTORIES = {
    "lost put": (NEW, [], [(b"new", 0), (None, 1)]),
    "lost overwrite": (NEW, [], [(b"old", 0)]),
    "lost delete": (ABSENT, [], [(None, 0), (b"old", 1)]),
    "early expiry": (EXPIRING, [], [(None, 90)]),
    "late expiry": (EXPIRING, [], [(b"new", 110), (b"new", 120)]),
    "back after its expiry": (EXPIRING, [], [(None, 100), (b"new", 101)]),
    "undone after it was read": (OLD, [NEW], [(b"old", 0), (b"new", 1), (b"old", 2)]),
    "applied twice": (OLD, [NEW, ABSENT], [(b"new", 0), (None, 1), (b"new", 2)]),
}


@pytest.mark.parametrize("name", HISTORIES)
def test_the_oracle_rejects(name):
    current, unknown, [*right, (wrong, last)] = HISTORIES[name]
    key = Key("key", 0, 3, current, list(unknown))
    for value, at in right:
        key.observe(value, at, at)
    with pytest.raises(RuntimeError, match="found the checksum"):
        key.observe(wrong, last, last)


@pytest.mark.parametrize("level", ["leader", "quorum", "all"])
@pytest.mark.parametrize("is_reported", [False, True])
def test_only_a_reported_loss_at_level_leader_is_allowed(level, is_reported):
    def forgetful_store(*words):
        if words[-1] == "CONFIRM":
            return [[b"p0 e1:2..=2"] if is_reported else [], b"token"]
        return [None] if words[0] == "MGET" else [b"OK", b"token"]

    writer = Writer(SimpleNamespace(execute_command=forgetful_store), LEVELS.index(level), 1, 1)
    key = writer.permanent[0]
    writer.confirm(*writer.write(key, "overwrite"))
    if level == "leader" and is_reported:
        writer.verify([key])
        assert writer.counts["reported as LOST at leader"] == 1
    else:
        with pytest.raises(RuntimeError, match="found the checksum None"):
            writer.verify([key])


@pytest.mark.parametrize("after", ["write", "read"])
def test_a_follower_that_is_behind_the_token_fails(after):
    def leader(*words):
        return [[b"new"] if "MGET" in words else b"OK", b"token"]

    def follower(*words):
        asked.append(words[:3])
        return [[values.pop(0)], b"later token"] if "MGET" in words else True

    def read():
        followers = SimpleNamespace(execute_command=follower)
        if after == "write":
            writer.confirm(Key("key", 0, 3, OLD), NEW, b"token", followers)
        else:
            writer.verify([Key("key", 0, 3, OLD, [NEW])], followers)

    asked, values = [], [b"new", b"old"]
    writer = Writer(SimpleNamespace(execute_command=leader), LEVELS.index("quorum"), 1, 1)
    read()
    assert asked == [("READONLY",), ("KATAKV", "WITH", b"token")]
    with pytest.raises(RuntimeError, match="in the session token, a read"):
        read()


def test_a_session_may_read_an_overdue_key_until_it_has_seen_the_expiry():
    key = Key("key", 0, 3, EXPIRING)
    with pytest.raises(RuntimeError, match="found the checksum None"):
        key.observe_in_session(None, 90)
    key.observe_in_session(b"new", 200)
    key.observe_in_session(None, 201)
    with pytest.raises(RuntimeError, match="found the checksum"):
        key.observe_in_session(b"new", 202)


def test_a_cut_holds_back_only_its_sender_and_loses_no_byte():
    def connect(hello):
        with socket.create_connection(link.listener.getsockname()) as caller:
            caller.sendall(hello)
        return node.accept()[0]

    def receive(connection):
        connection.settimeout(TIMEOUT_SECONDS)
        with connection, connection.makefile("rb") as file:
            return file.read()

    from_n1, from_n2, from_client = map(bytes.fromhex, ["050000000c00a70100", "050000000c00a70200", "020000000c01"])
    cuts = Cuts()
    with socket.create_server(("127.0.0.1", 0)) as node:
        link = PeerLink(*node.getsockname(), 0, cuts)
        with cuts.of({(1, 0), (0, 2)}):
            held = connect(from_n1)
            until("the link holds it back", lambda: cuts.blocked)
            assert receive(connect(from_n2)) == from_n2
            assert receive(connect(from_client)) == from_client
            with pytest.raises(BlockingIOError):
                held.recv(1, socket.MSG_DONTWAIT)
        assert receive(held) == from_n1
        assert cuts.blocked == {(1, 0)}
        link.close()


def test_a_cut_that_holds_nothing_back_does_not_count():
    assert not faults.cut(SimpleNamespace(cuts=Cuts(), say=print, pause=lambda _: None), Random(1))


@pytest.mark.parametrize("is_voter", [0, 1])
def test_a_fault_after_the_end_of_a_copy_does_not_count(is_voter):
    cluster = SimpleNamespace(
        links={1: SimpleNamespace(forwarded_bytes=0)},
        partition_bytes=0,
        metrics=lambda _: {'katakv_voter{partition="3"}': 1, 'katakv_voter{partition="4"}': is_voter},
    )
    assert faults.interrupt_copy(cluster, Random(1), 1, {3, 4}, lambda *_: True) == (not is_voter)


@pytest.mark.parametrize("impossible", [set(), faults.POWER_FAULTS])
def test_the_schedule_repeats_no_fault_before_it_has_had_all(impossible):
    expected = faults.FAULTS.keys() - impossible - {faults.BLACKOUT}
    assert set(itertools.islice(faults.schedule(Random(1), impossible), len(expected))) == expected


def test_without_root_a_run_can_hold_and_says_what_it_lacks(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with mounted(tmp_path, [0], 1) as disks:
        assert not disks
    assert "a missing fsync goes unnoticed" in capsys.readouterr().out
    counts = Counter({*REQUIRED, "bytes written"} - faults.POWER_FAULTS)
    code, reason = check_run(counts, [], 3600, 1, faults.POWER_FAULTS)
    assert code == HOLDS
    assert all(name in reason for name in faults.POWER_FAULTS)


def verdict(usage, seconds=3600, without=None, step=3):
    counts = Counter({*REQUIRED, "bytes written"} - {without})
    return check_run(counts, [Series("memory", 48, [(at, usage(at)) for at in range(1, seconds, step)])], seconds, 1)[0]


def test_waste_that_waits_for_a_rewrite_is_no_leak_in_any_phase():
    def grows(percent):
        samples = [(at, percent(at / 60)) for at in range(1, 3600, 4)]
        return Series("disk", 20, samples, DISK_PERCENT_BEFORE_REWRITE).grows()

    for phase in range(34):
        assert not grows(lambda minute, phase=phase: 106 + 1.5 * ((minute + phase) % 34)), phase
    assert grows(lambda minute: 106 + 1.5 * minute), "the store is never rewritten"


def test_a_leak_fails_but_a_warm_up_and_peaks_do_not():
    def healthy(at):
        return min(at, 1000) + at % 200 + 5000 * (at > 3400)

    assert verdict(healthy) == HOLDS
    assert verdict(lambda at: healthy(at) + at / 20) == FAILS


def test_a_run_that_exercised_too_little_never_holds():
    assert verdict(lambda _: 1) == HOLDS
    assert verdict(lambda _: 1, seconds=600) == INCONCLUSIVE
    assert verdict(lambda _: 1, step=300) == INCONCLUSIVE
    for name in [*faults.FAULTS, "delete at all", "expiries seen", "session reads checked", "bytes written"]:
        assert verdict(lambda _: 1, without=name) == INCONCLUSIVE, name


def test_real_leaks_are_measured(tmp_path):
    pid = os.getpid()
    before = memory_mb(pid)
    leaked = b"x" * 64_000_000
    assert memory_mb(pid) - before > 0.9 * len(leaked) / 1e6

    table = tmp_path / "tables/7"
    table.parent.mkdir()
    table.write_bytes(os.urandom(100_000))
    assert disk_bytes(tmp_path) >= 100_000
    before = descriptors(pid)
    with table.open(), table.open():
        assert descriptors(pid) == before + 1
        table.unlink()
        assert descriptors(pid) == before + 2


def test_a_scrub_that_misses_a_flipped_bit_fails(tmp_path):
    table = tmp_path / "7"
    intact = Random(1).randbytes(4096)
    table.write_bytes(intact)
    faults.flip_in_a_value([table], Random(1))
    assert (int.from_bytes(intact) ^ int.from_bytes(table.read_bytes())).bit_count() == 1

    passes = [5, 6, 7]
    blind = SimpleNamespace(
        metrics=lambda _: {"katakv_scrub_passes_total": passes.pop(0)},
        processes={1: SimpleNamespace(poll=lambda: None)},
        wait=lambda _, holds: list(iter(holds, True)),
    )
    with pytest.raises(RuntimeError, match="a whole pass"):
        faults.await_detection(blind, 1, table)
    assert not passes

"""Random scripts get the same answers from Redis and from this store. SEEDS=500 tries more of them."""

import json
import os
import random

import pytest
from conftest import ClusterForRedis, Connection, Processes, ask, assert_nothing_is_held
from test_as_redis import TOGETHER, alike, command

PATTERNS = ["a", "b", ".", "*", "+", "-", "?", "^", "$", "(", ")", "()", "(.)", "(a*)", "%1", "%", "%b()", "%f[%w]", "[", "[^a]", "[a-c]", "%a", "%d", "%s", "%W"]
NUMBERS = ["0", "1", "-1", "7", "31", "33", "2.5", "255", "2^31", "2^32 + 5", "-2^40", "1/0", "0/0", "'12'", "'x'"]
DAMAGE = ["", *',:"[]{}\\\0 -+.ex', "\\u", "\\ud83d", "\\ude00", "0x1F", "1e999", "nan", "Infinity", "true", "nul"]
RESULTS = [
    "nil", "true", "false", "7", "-2.5", "'text'", "{ok = 'FINE'}", "{err = 'MINE no'}", "{double = 1.5}", "{double = 3}",
    "{double = 1/0}", "{big_number = '123'}", "{verbatim_string = {format = 'txt', string = 'a'}}", "{set = {a = true}}",
    "{map = 1}", "cjson.null", "redis.call('get', 'nothing')", "redis.status_reply('A')", "redis.error_reply('MINE no')",
    "redis.error_reply('no')", "redis.error_reply('-MINE no')",
]  # fmt: skip
SHEBANGS = ["", "", "", "#!lua\n", "#!lua flags=no-writes\n", "#!lua flags=allow-oom,no-cluster\n", "#!lua flags=no\n", "#!js\n"]


def pattern(draw):
    text = "".join(draw.choices("aaabb1 ()^", k=draw.randint(0, 9)))
    number = draw.randint(-4, 11)
    source = draw.choice([
        f"return {{string.find(ARGV[1], ARGV[2], {number}, {draw.choice(['true', 'nil', 'nil'])})}}",
        f"return {{ARGV[1]:match(ARGV[2], {draw.choice([number, 'nil'])})}}",
        f"return {{ARGV[1]:gsub(ARGV[2], {draw.choice(['[[<%0%1>]]', 'string.upper', '{a = 1}'])}, {number})}}",
        "local all = {} for one, two in ARGV[1]:gmatch(ARGV[2]) do all[#all + 1] = {one, two} end return all",
    ])  # fmt: skip
    return "EVAL", source, 0, text, "".join(draw.choices(PATTERNS, k=draw.randint(0, 4)))


def number(draw: random.Random) -> float:
    """Of any size, and often near a power of two, where the ways to round differ."""
    power = 2.0 ** draw.choice([draw.randint(-30, 80), draw.randint(49, 65), draw.randint(-1000, 1000)])
    return draw.choice([-1, 1]) * draw.choice([power * draw.random(), power + draw.randint(-4, 4) / 2])


def document(draw, depth):
    """An object has one key at most: their order is not defined."""
    text = "".join(draw.choices('a/"\\\n\b\0\x1f\x7fé€😀', k=draw.randint(0, 3))) * draw.choice([1, 1, 1, 200])
    if depth == 0 or draw.random() < 0.3:
        return draw.choice([None, True, False, text, text, draw.randint(-9, 99), number(draw), int(number(draw)), {}])
    return draw.choice([{text: document(draw, depth - 1)}, [document(draw, depth - 1) for _ in range(draw.randint(0, 3))]])


def cjson(draw):
    """A document, perhaps damaged, or a table. An error has to have the same words."""
    text = json.dumps(document(draw, 3), ensure_ascii=draw.random() < 0.5, indent=draw.choice([None, 1]))
    for _ in range(draw.choice([0, 0, 1, 2])):
        place = draw.randint(0, len(text))
        text = text[:place] + draw.choice(DAMAGE) + text[place + draw.choice([0, 1, len(text)]) :]
    key = draw.choice([*NUMBERS[:8], "'a'", "true"])
    table = f"{{{draw.choice(['', '1, 2, '])}[{key}] = {draw.choice(['1', '0/0', 'type', '{}', repr(number(draw))])}}}"
    decode = "local is_ok, value = pcall(cjson.decode, ARGV[1])"
    return "EVAL", f"{decode} return {{is_ok, pcall(cjson.encode, {table if draw.random() < 0.2 else 'value'})}}", 0, text


def numbers(draw):
    name = draw.choice(["tobit", "tohex", "bnot", "band", "bor", "bxor", "lshift", "rshift", "arshift", "rol", "ror", "bswap"])
    arguments = [draw.choice([draw.choice(NUMBERS), repr(number(draw))]) for _ in range(draw.randint(1, 3))]
    if name == "tohex":
        # Some releases of Redis crash if it is asked for 2^31 digits.
        arguments[1:] = draw.choices(NUMBERS[:8], k=draw.randint(0, 1))
    seeded = f"math.randomseed({draw.randint(-9, 10**6)}) return {{math.random(99), math.random(-5, 5), math.random() * 1e9}}"
    return "EVAL", seeded if draw.random() < 0.2 else f"return bit.{name}({', '.join(arguments)})", 0


def results(draw):
    one, other = draw.choices(RESULTS, k=2)
    result = draw.choice([one, f"{{{one}, {other}}}", f"{{map = {{key = {one}}}}}"])
    return "EVAL", f"redis.setresp({draw.choice([2, 2, 3, 3, 4])}) return {result}", 0


def commands(draw):
    called = [words for _ in range(4) if (words := command(draw, TOGETHER))[0] != "EVAL"]
    calls = [f"redis.{draw.choice(['call', 'pcall'])}({json.dumps(list(map(str, words)))[1:-1]})" for words in called]
    source = f"{draw.choice(SHEBANGS)}return {{{', '.join(calls)}}}"
    return draw.choice(["EVAL", "EVAL", "EVAL_RO"]), source, *draw.choice([[3, *TOGETHER], [1, TOGETHER[0]], [0]])


@pytest.mark.parametrize("script, protocol", [(pattern, 2), (cjson, 2), (numbers, 2), (results, 2), (results, 3), (commands, 2)])
def test_random_scripts(script, protocol, plain, processes):
    ours, theirs = Connection(plain.redis_port), Connection(processes.redis())
    for connection in ours, theirs:
        connection.pipeline([("HELLO", protocol), ("FLUSHALL",)])
    for seed in range(int(os.environ.get("SEEDS", "40"))):
        draw = random.Random(seed)
        calls = [*(script(draw) for _ in range(25)), ("MGET", *TOGETHER)]
        for call, got, expected in zip(calls, ours.pipeline(calls), theirs.pipeline(calls)):
            assert alike(got) == alike(expected), f"seed {seed}: {call}: {got}, {expected}"
    ours.close()
    assert_nothing_is_held(plain.redis_port)


def test_a_document_as_large_as_a_value(plain: ClusterForRedis, processes: Processes) -> None:
    draw = random.Random(0)
    items = [json.dumps(document(draw, 2)) for _ in range(300)]
    short = [item for item in items if len(item) < 12]
    text = f"[{','.join(items + draw.choices(short, k=150_000))}]"
    call = "EVAL", "return redis.sha1hex(cjson.encode(cjson.decode(ARGV[1])))", 0, text
    assert ask(plain.redis_port, *call) == ask(processes.redis(), *call)

#!/usr/bin/env bash
# The functions of examples.toml. `ends`, `serves`, `starts` and `parses` each read one example from stdin.
set -euo pipefail
ip link set lo up
nodes=(--node 127.0.0.1:7101 --node 127.0.0.1:7102 --node 127.0.0.1:7103)

# Starts the example in a process group of its own.
launch() {
    example=$(cat)
    output=$(mktemp)
    setsid bash -o pipefail -c "$example" > "$output" 2>&1 < /dev/null &
    process=$!
}

is_running() { kill -0 "$process" 2> /dev/null; }

fail() {
    echo "FAILED   $example: $1"
    tail -n 20 "$output"
    exit 1
}

expect_code() {
    local code=0
    wait "$process" || code=$?
    [ "$code" = "$1" ] || fail "exit code $code, not $1"
    echo "ended    $example"
}

stop() {
    disown "$process"
    kill -KILL -- "-$process" 2> /dev/null || true
    while is_running; do sleep 0.05; done
}

# The example runs to its end, and has exit code $1.
ends() {
    launch
    expect_code "$1"
}

# The example is a server, which comes to listen at port $1. It is then stopped, unless $2 is `on`.
serves() {
    launch
    until listens "$1"; do
        is_running || fail "the server has ended"
        sleep 0.05
    done
    echo "serves   $example"
    [ "${2-}" = on ] || stop
}

# The example takes minutes or hours, so only its first second is checked. If it ends that soon, its exit code is $1.
starts() {
    launch
    sleep 1
    if is_running; then
        echo "started  $example"
        stop
    else
        expect_code "$1"
    fi
}

# The example would build or change the sources, or needs such a run before it. Only its arguments are checked.
parses() {
    launch <<< "$(sed -E 's/.*; //; s/ (--|>) .*//') --help"
    expect_code 0 > /dev/null
    echo "parsed   ${example% --help}"
}

listens() { [ -n "$(ss --no-header --listening --tcp "sport = $1")" ]; }
quietly() { "$@" > setup.log 2>&1 || { cat setup.log && false; }; }

# Repeats a command until it succeeds, for two minutes at most.
await() {
    local end=$((SECONDS + 120))
    until "$@" > /dev/null 2>&1; do
        [ "$SECONDS" -lt "$end" ] || { "$@" || return; }
        sleep 0.2
    done
}

# A cluster at the default ports, in which the session s.txt has written `greeting`.
cluster() {
    katakv dev "$@" > dev.log 2>&1 &
    dev=$!
    await grep "Ctrl-C stops" dev.log
    await katakv put greeting hello --session s.txt --level all
}

no_nodes_of_bench() { ! grep -qsa 'katakv-bench[/]' /proc/[0-9]*/cmdline; }
stop_cluster() { kill "$dev" && wait "$dev"; }

config() {
    printf 'cluster = "0000000000000001"\nnodes = ["%s", "%s", "%s"]\n' 127.0.0.1:710{1,2,3} > cluster.toml
    echo 'router.listen = "127.0.0.1:7100"' >> cluster.toml
}

# Starts the initial node $1 in the background, with the other arguments as options.
bootstrap_member() {
    quietly katakv init --id "$1" --data "node$1"
    katakv serve --id "$1" --data "node$1" "${nodes[@]}" "${@:2}" > "node$1.log" 2>&1 &
}

# Starts node $1 in the background, as soon as the cluster has added it.
added() {
    local options=(--id "$1" --data "node$1" --join 127.0.0.1:7101 --cluster "$(katakv status --json | jq -r .cluster)")
    { await katakv init "${options[@]}" && katakv serve "${options[@]}"; } > "node$1.log" 2>&1 &
}

lost_trace() { quietly katakv-model find takeover 'a session gets LOST' -o lost.trace; }

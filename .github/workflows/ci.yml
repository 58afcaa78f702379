name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    # The checks install Debian's packages, and read the sources of its Redis 7.0.
    container:
      image: rust:1.100-bookworm
      # The examples of --help need namespaces, and the power failures need loop devices.
      options: --privileged --volume /dev:/dev --sysctl net.ipv6.conf.all.disable_ipv6=0
    # For `--all`. Any other run has a limit of its own.
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v7
        with:
          # The releases are built from the history.
          fetch-depth: 0
      # The checks fetch Kubernetes, Go and some linters with it.
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: rustup target add wasm32-unknown-unknown aarch64-apple-darwin x86_64-pc-windows-msvc
      - name: The parts that the change calls for, or all of them
        env:
          SINCE: ${{ github.event.pull_request.base.sha || github.event.before }}
        run: |
          if [ -n "$SINCE" ]; then .ci/run --since "$SINCE"; else .ci/run --all; fi
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: logs-and-report
          path: |
            target/ci
            target/report
  # `.ci/run` chooses this part only for some changes.
  portable:
    runs-on: ubuntu-latest
    container: rust:1.100-bookworm
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - run: rustup target add aarch64-apple-darwin x86_64-pc-windows-msvc
      - run: .ci/portable

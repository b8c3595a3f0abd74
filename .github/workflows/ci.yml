# Runs every part of .ci/run, side by side. Parts that share a build share a job.
name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  check:
    name: ${{ matrix.parts }}
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init # some tests make network namespaces, and all need their orphans reaped
    strategy:
      fail-fast: false
      matrix:
        parts: [format scripts lint, test, asan compilers, slow-a-m, slow-n-z, simulation, mutations, tsan fuzz]
    steps:
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends git make ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v2 # for GCC, CMake, Node.js and the newer servers
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          .ci/run ${{ matrix.parts }}
        env:
          BASE: ${{ github.event.pull_request.base.sha }}

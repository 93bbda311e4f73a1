# This workflow has never run on GitHub. Its scripts have run only on Linux.
name: test

on: [push, pull_request]

permissions:
  contents: read

jobs:
  linux:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 22 }
      - uses: actions/setup-python@v5
        with: { python-version: "3.11" }
      # Network namespaces need root. The runner lacks the data sets of a few tests.
      - run: sudo --preserve-env env "PATH=$PATH" .ci/run --allow-skips

  smoke:
    name: smoke on ${{ matrix.os }} (never run)
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 22 }
      - uses: actions/setup-python@v5
        with: { python-version: "3.11" }
      - run: npm install
      - run: pip install -r python/requirements/core.txt -c python/requirements/constraints.txt
      - run: python python/release.py

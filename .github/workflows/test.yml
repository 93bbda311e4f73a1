# This workflow has never run on GitHub. Its tests have run only on Linux.
name: test

on: [push, pull_request]

permissions:
  contents: read

jobs:
  node:
    name: npm test
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - run: npm install && npm test

  suite:
    name: ${{ matrix.suite }}
    strategy:
      fail-fast: false
      matrix:
        suite: [slow --shard 1/2, slow --shard 2/2, datasets, native, webgpu, python, frameworks, gpu, registries, root]
    runs-on: ubuntu-latest
    # The packages are Debian's, and network namespaces need privileges.
    container: { image: "node:26-bookworm", options: --privileged --init --shm-size 2g }
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: { python-version-file: .python-version }
      - uses: mamba-org/setup-micromamba@v2
      - run: .ci/install-packages
      - if: matrix.suite == 'datasets' || matrix.suite == 'root'
        run: .ci/download-datasets
      - run: npm install && npm test -- ${{ matrix.suite }}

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
        with: { node-version: 26 }
      - uses: actions/setup-python@v5
        with: { python-version-file: .python-version }
      - run: npm install
      - run: pip install -r python/requirements/pytorch.txt -c python/requirements/constraints.txt
      - run: python python/release.py

name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        # Together these run every test once.
        include:
          - { name: fast, command: npm test -- --fast }
          - { name: slow, command: npm test -- --slow }
          - { name: peers, command: .ci/run --peers }
    container:
      # .ci/run installs packages of Debian 12, as root.
      image: node:24-bookworm
      # Tests create namespaces and mounts, leave orphans for init to reap, and keep stores in /dev/shm.
      options: --privileged --init --shm-size=2g --cgroupns=host
      volumes:
        # Tests mount overlays here, which the container's own overlay cannot hold.
        - /tmp
    env:
      # The default home belongs to the runner's user, and Lightsout refuses files that another user can replace.
      XDG_CACHE_HOME: /root/.cache
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - if: matrix.name == 'peers'
        uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - if: matrix.name == 'peers'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - if: matrix.name == 'peers'
        uses: actions/cache@v4
        with:
          path: /root/.cache/lightsout
          key: peers-${{ hashFiles('.ci/run', 'test/peers/amt-client/*') }}
      - name: Copy the checkout to a folder that root owns
        run: cp -r "$GITHUB_WORKSPACE" /tmp/checkout
      - name: Test
        working-directory: /tmp/checkout
        run: HOME=/root ${{ matrix.command }}

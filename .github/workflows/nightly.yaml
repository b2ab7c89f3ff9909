name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  seeds:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        # Each command draws a fresh seed and prints it first. To repeat a run, add --seed with that number.
        include:
          # Without --seed, the simulator draws from its newest range.
          - { name: simulate, command: npm run simulate -- --seeds 100 --days 3 }
          - { name: fuzz, command: npm run fuzz -- --count 1000000 }
          - { name: real time, command: npm run test:real-time -- --story }
          - { name: chaos, command: npm run chaos -- --rounds 1000, nats: true }
          - { name: soak (embedded), command: npm run soak -- --minutes 60 --store embedded }
          - { name: soak (NATS), command: npm run soak -- --minutes 60 --store nats, nats: true }
          # To repeat this run, put its seed after --shuffle.
          - { name: shuffled tests, command: npm test -- --fast --shuffle }
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - if: matrix.nats
        uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - if: matrix.nats
        name: Install nats-server
        run: |
          go install github.com/nats-io/nats-server/v2@v2.15.2
          echo "NATS_SERVER_NEW=$(command -v nats-server)" >> "$GITHUB_ENV"
      - name: Test
        run: ${{ matrix.command }}

  hall:
    name: a month in a GPU hall
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      # The benchmark draws a fresh seed and prints it first. To repeat a run, add --seed with that number.
      - name: Test
        run: npm run bench -- hall --days 30

  volumes:
    name: volumes in the rack
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # The workers' disk is built from packages of Debian 12.
      image: node:24-bookworm
      # The rack creates namespaces, bridges and tap devices.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          cache: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install the rack's programs
        run: |
          apt-get update -qq
          DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends qemu-system-x86 openipmi ipmitool tgt etcd-server iproute2 e2fsprogs openssl
      - name: Copy the checkout to a folder that root owns
        run: cp -r "$GITHUB_WORKSPACE" /tmp/checkout
      - name: Test
        working-directory: /tmp/checkout
        run: HOME=/root npm run test:rack volume-partition volume-power-loss volume-hang volume-drain volume-control
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: rack-logs
          path: /tmp/lightsout-rack-*/**/*.log

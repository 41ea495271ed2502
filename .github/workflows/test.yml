name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    name: make ${{ matrix.target }}, Python ${{ matrix.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.13", "3.15"]
        target: [test, test-system, test-long]
        include:
          - { python: "3.11", image: "debian:12" }
          - { python: "3.13", image: "debian:13" }
          - { python: "3.15", image: "python:3.15-bookworm" }
    container:
      # The tests install packages of Debian, and create namespaces, mounts and loop devices.
      image: ${{ matrix.image }}
      options: --privileged --init --shm-size 2g
    env:
      LANG: C.UTF-8
      UV_PYTHON: ${{ matrix.python }}
    steps:
      - name: Install what a Debian host has and its container lacks
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git libatomic1 make python3-venv procps systemd tzdata
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the tests run earlier releases
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: make ${{ matrix.target }}

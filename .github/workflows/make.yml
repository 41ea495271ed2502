# Runs one make command in a Debian container. The other workflows say which, and when.
name: make

on:
  workflow_call:
    inputs:
      arguments: { type: string, required: true }
      python: { type: string, default: "3.15" }
      image: { type: string, default: "python:3.15-bookworm" }

permissions:
  contents: read

jobs:
  make:
    name: make ${{ inputs.arguments }}, Python ${{ inputs.python }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      # The tests install packages of Debian, and create namespaces, mounts and loop devices.
      image: ${{ inputs.image }}
      options: --privileged --init --shm-size 2g
    env:
      LANG: C.UTF-8
      UV_PYTHON: ${{ inputs.python }}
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
      - run: make ${{ inputs.arguments }}

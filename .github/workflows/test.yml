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
  gate:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.13", "3.15"]
        arguments: [test, test-gate]
        include:
          - { python: "3.11", image: "debian:12" }
          - { python: "3.13", image: "debian:13" }
          - { python: "3.15", image: "python:3.15-bookworm" }
    uses: ./.github/workflows/make.yml
    with:
      arguments: ${{ matrix.arguments }}
      python: ${{ matrix.python }}
      image: ${{ matrix.image }}

name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  levels:
    strategy:
      fail-fast: false
      matrix:
        python: ["3.11", "3.13", "3.15"]
        arguments: [test-system, test-long]
        include:
          - { python: "3.11", image: "debian:12" }
          - { python: "3.13", image: "debian:13" }
          - { python: "3.15", image: "python:3.15-bookworm" }
    uses: ./.github/workflows/make.yml
    with:
      arguments: ${{ matrix.arguments }}
      python: ${{ matrix.python }}
      image: ${{ matrix.image }}

  histories:
    uses: ./.github/workflows/make.yml
    with:
      arguments: truth HISTORIES=300

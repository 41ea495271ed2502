name: weekly

on:
  schedule:
    - cron: "17 4 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  real:
    strategy:
      fail-fast: false
      matrix:
        part:
          - audit
          - cluster
          - deb
          - guests
          - histories
          - load
          - messages
          - nvme
          - platforms
          - proofs
          - reboot
          - remedies
          - routine
          - rpm
          - traffic
          - transports
          - upgrade
          - verdicts
          - zabbix
    uses: ./.github/workflows/make.yml
    with:
      arguments: test-real PART=${{ matrix.part }}

  searches:
    strategy:
      fail-fast: false
      matrix:
        arguments: [truth, truth-pairs, causes, meaning, fuzz, fault]
    uses: ./.github/workflows/make.yml
    with:
      arguments: ${{ matrix.arguments }}

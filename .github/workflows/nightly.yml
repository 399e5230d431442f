name: Nightly

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        part: [servers, histories, seeds, coverage, mutants, chaos, plays, versions, platforms]
    uses: ./.github/workflows/checks.yml
    with:
      name: ${{ matrix.part }}
      arguments: --long ${{ matrix.part }}

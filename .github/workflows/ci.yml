name: CI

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
        # The oldest supported version, and the one with long-term support that the jars bundle.
        node: ["20", "24"]
    uses: ./.github/workflows/checks.yml
    with:
      name: gate-${{ matrix.node }}
      node: ${{ matrix.node }}

  jar:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          node-version: 24
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      - run: npm ci
      # PowerShell would swallow the separator.
      - run: npm run jar -- --check
        shell: bash
      - uses: actions/upload-artifact@v7
        with:
          name: jar-${{ matrix.os }}
          path: integrations/java/build/silo-mesh-*-*-*.jar
          if-no-files-found: error

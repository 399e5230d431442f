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
    uses: ./.github/workflows/checks.yml
    with:
      name: gate

  jar:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 22
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 17
      - run: npm ci
      # PowerShell would swallow the separator.
      - run: npm run jar -- --check
        shell: bash
      - uses: actions/upload-artifact@v4
        with:
          name: jar-${{ matrix.os }}
          path: integrations/java/build/silo-mesh-*-*-*.jar
          if-no-files-found: error

name: check

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    # New advisories come without a commit.
    - cron: "17 4 * * 1"

permissions:
  contents: read

env:
  PINNED_DENO: deno@2.9.11

concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: true

jobs:
  basic:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v6
      - run: npx --yes "$PINNED_DENO" task check
      - run: npx --yes "$PINNED_DENO" task test

  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v6
        with:
          # The rolling upgrade runs released commits.
          fetch-depth: 0
      # In a container the checkout belongs to another user, and git would refuse to read it.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: .ci/run

  platforms:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel, windows-2025]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
        working-directory: my prøjects/mayfly
    steps:
      - uses: actions/checkout@v6
        with:
          path: my prøjects/mayfly
      - name: The server runs with default settings
        run: npx --yes "$PINNED_DENO" run -A tests/release/smoke_check.ts
      - run: npx --yes "$PINNED_DENO" task compile
      - name: The executable runs with default settings
        run: npx --yes "$PINNED_DENO" run -A tests/release/smoke_check.ts dist/mayfly serve
      - run: npx --yes "$PINNED_DENO" task test:short
      - name: Threads share memory correctly on a weakly ordered processor
        if: runner.arch == 'ARM64'
        run: npx --yes "$PINNED_DENO" task test:long tests/sim

  audit:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v6
      - run: npx --yes "$PINNED_DENO" audit --level=high
      - run: npx --yes "$PINNED_DENO" audit --level=high
        working-directory: tests

  analysis:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      security-events: write
    steps:
      - uses: actions/checkout@v6
      - uses: github/codeql-action/init@v4
        with:
          languages: javascript-typescript
      - uses: github/codeql-action/analyze@v4

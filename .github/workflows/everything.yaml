name: everything

on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  tests:
    strategy:
      fail-fast: false
      matrix:
        runtime: [deno, node]
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - if: matrix.runtime == 'node'
        uses: actions/setup-node@v6
        with:
          node-version: 26
          check-latest: true
          package-manager-cache: false
      - run: .ci/run --thorough
        env:
          MAYFLY_RUNTIME: ${{ matrix.runtime }}
          MAYFLY_TEST_SEED: random

  release-deno:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: pip install --require-hashes --requirement tools/build/release_deno.txt
      - run: deno task test:short

  macos-code-paths:
    # Outside a container, so that the tests also run as a user other than root.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - run: npx --yes deno@2.9.11 task test:short
        env:
          MAYFLY_TEST_PLATFORM: darwin-aarch64

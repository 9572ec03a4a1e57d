name: latest-node

# An early warning. The latest Node.js can be an alpha, so no release waits for this job.
on:
  schedule:
    - cron: "13 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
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
      - uses: actions/setup-node@v6
        with:
          node-version: latest
          package-manager-cache: false
      - run: .ci/run --thorough
        env:
          MAYFLY_RUNTIME: node
          MAYFLY_TEST_SEED: random

name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/everything.yaml

  executables:
    strategy:
      matrix:
        include:
          - { runner: ubuntu-24.04, name: mayfly-linux-x86_64 }
          - { runner: ubuntu-24.04-arm, name: mayfly-linux-aarch64 }
          - { runner: macos-15, name: mayfly-macos-aarch64 }
          - { runner: macos-15-intel, name: mayfly-macos-x86_64 }
          - { runner: windows-2025, name: mayfly-windows-x86_64.exe }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - run: pip install --require-hashes --requirement tools/build/release_deno.txt
      - run: deno task compile
      - name: The executable runs with default settings
        run: deno run -A tests/release/smoke_check.ts dist/mayfly serve
      - run: mv dist/mayfly* "$NAME"
        shell: bash
        env:
          NAME: ${{ matrix.name }}
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.name }}
          path: ${{ matrix.name }}

  image:
    uses: ./.github/workflows/image.yaml
    with:
      upload: true

  # Pushes the image that was checked. It builds nothing, and runs none of the repository's code.
  registry:
    needs: [tests, executables, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      packages: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: image
      - run: |
          docker load --input image.tar
          : "${REGISTRY:?set the repository variable IMAGE_REGISTRY}"
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          name="$REGISTRY/${GITHUB_REPOSITORY,,}"
          docker tag mayfly "$name:${GITHUB_REF_NAME#v}"
          # A prerelease such as v1.0.0-rc.1 does not become `latest`.
          if [[ "$GITHUB_REF_NAME" != *-* ]]; then docker tag mayfly "$name:latest"; fi
          docker push --all-tags "$name"
        env:
          REGISTRY: ${{ vars.IMAGE_REGISTRY }}
          GH_TOKEN: ${{ github.token }}

  release:
    needs: [tests, executables]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
      - uses: actions/download-artifact@v8
        with:
          pattern: mayfly-*
          path: executables
          merge-multiple: true
      - run: |
          (cd executables && sha256sum -- * > SHA256SUMS)
          flags=(--generate-notes)
          if [[ "$GITHUB_REF_NAME" == *-* ]]; then flags+=(--prerelease); fi
          gh release create "$GITHUB_REF_NAME" "${flags[@]}" executables/*
        env:
          GH_TOKEN: ${{ github.token }}

  # npm trusts this workflow by its file name. CONTRIBUTING.md describes the setup.
  npm:
    needs: [tests, executables]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-node@v6
        with:
          # Trusted publishing needs npm 11.5.1 or later.
          node-version: 26
      - run: |
          # Provenance requires package.json to name the repository that publishes it.
          npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          # `npm install mayfly` takes the tag `latest`, which a prerelease must not get.
          if [[ "$GITHUB_REF_NAME" == *-* ]]; then tag=next; else tag=latest; fi
          npm publish --provenance --access public --tag "$tag"

name: image

on:
  push:
    branches: [main]
  pull_request:
    paths: [Dockerfile, .dockerignore, deploy/**, tools/build/**, deno.*, .github/workflows/image.yaml]
  workflow_call:
    inputs:
      upload:
        description: Keep the image that passed as the artifact "image"
        type: boolean
        default: false

permissions:
  contents: read

env:
  PINNED_DENO: deno@2.9.11

jobs:
  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - run: docker build --tag mayfly .

      - name: The server answers in a container
        run: |
          docker run --detach --name mayfly --publish 6379:6379 --env MAYFLY_REQUIREPASS=secret mayfly
          for _ in $(seq 30); do
            docker exec mayfly mayfly ping && break
            sleep 1
          done
          printf 'AUTH secret\r\nPING\r\nQUIT\r\n' | nc -w 5 127.0.0.1 6379 | grep PONG
          docker stop mayfly
          test "$(docker inspect --format '{{.State.ExitCode}}' mayfly)" = 0

      - name: The image passes the smoke check
        run: >-
          npx --yes "$PINNED_DENO" run -A tests/release/smoke_check.ts
          docker run --rm --network host --volume smoke:/data
          --env MAYFLY_PROXY --env MAYFLY_PROXY_PORT --env MAYFLY_PROXY_PASSWORD
          --env MAYFLY_MAXMEMORY --env MAYFLY_DISK_CACHE --env MAYFLY_COMPRESS_MIN_BYTES mayfly

      - name: The target node passes the smoke check
        run: >-
          docker build --target node --tag mayfly-node . &&
          npx --yes "$PINNED_DENO" run -A tests/release/smoke_check.ts
          docker run --rm --network host --volume smoke-node:/data
          --env MAYFLY_PROXY --env MAYFLY_PROXY_PORT --env MAYFLY_PROXY_PASSWORD
          --env MAYFLY_MAXMEMORY --env MAYFLY_DISK_CACHE --env MAYFLY_COMPRESS_MIN_BYTES mayfly-node

      - if: inputs.upload
        run: docker save --output image.tar mayfly:latest
      - if: inputs.upload
        uses: actions/upload-artifact@v7
        with:
          name: image
          path: image.tar

      - name: Scan the image for known vulnerabilities
        uses: aquasecurity/trivy-action@ed142fd0673e97e23eac54620cfb913e5ce36c25 # v0.36.0
        with:
          image-ref: mayfly
          severity: CRITICAL,HIGH
          ignore-unfixed: true
          exit-code: "1"

      - name: Create a temporary cluster
        uses: helm/kind-action@v1.14.0

      - name: The manifests work there
        run: |
          # Kubernetes always pulls an untagged image, but uses a local one that has a tag.
          docker tag mayfly mayfly:ci
          kind load docker-image mayfly:ci --name chart-testing
          kubectl create secret generic mayfly --from-literal=password=secret
          kubectl apply --filename deploy/kubernetes/common.yaml
          sed 's/image: mayfly$/image: mayfly:ci/' deploy/kubernetes/stateful.yaml | kubectl apply --filename -
          kubectl rollout status statefulset/mayfly --timeout 180s
          kubectl port-forward service/mayfly 16379:6379 &
          sleep 3
          printf 'AUTH secret\r\nPING\r\nQUIT\r\n' | nc -w 5 127.0.0.1 16379 | grep PONG

# mayfly as Deno and one bundle on a small base, for an unprivileged user. It also runs with --read-only.
#
#   docker build --tag mayfly .
#   docker run --publish 6379:6379 --volume mayfly:/data --env MAYFLY_REQUIREPASS=... mayfly
#
# It listens on all addresses of the container. Without a password protected mode refuses every client that is not in
# the container itself, as the clients of a published port are not: set MAYFLY_REQUIREPASS, or, in a network that
# only trusted clients reach, MAYFLY_PROTECTED_MODE=no with MAYFLY_HTTP_PORT=off, which keeps web pages out.
#
# For the model proxy and a disk cache on the volume, add the following. Docker's default of 10 s to stop would cut answers.
#
#   --publish 7272:7272 --stop-timeout 90 --env MAYFLY_PROXY=http://model:8000 --env MAYFLY_PROXY_PASSWORD=...
#   --env MAYFLY_DISK_CACHE=16gb
#
# `docker build --target node` builds the same image with Node.js in place of Deno.

FROM python:3.15-slim-bookworm AS build
WORKDIR /build
COPY tools/build/release_deno.txt ./
RUN pip install --no-cache-dir --require-hashes --requirement release_deno.txt
COPY deno.json deno.lock ./
COPY src ./src
COPY tools/build ./tools/build
# Whether the image with Deno traces by default. The variable of the same name overrides it in a container.
ARG OTEL_DENO=false
RUN deno run -A tools/build/portable_folder.ts dist/deno && deno run -A tools/build/node_folder.ts dist/node

# A stage cannot inherit from two images, so this one repeats the settings of the last.
FROM node:26.15.1-bookworm-slim AS node
COPY --from=build /build/dist/node /usr/local
COPY --from=build /build/tools/build/container_entry.sh /usr/local/lib/mayfly/container_entry.sh
RUN useradd --system --uid 65532 --no-create-home mayfly && install --directory --owner mayfly /data
USER mayfly
WORKDIR /data
VOLUME /data
ENV MAYFLY_HOST=0.0.0.0,:: \
    MAYFLY_DATA_DIR=/data \
    MAYFLY_LOG_FORMAT=json
EXPOSE 6379 7171 7272
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=60s CMD ["mayfly", "ping"]
ENTRYPOINT ["sh", "/usr/local/lib/mayfly/container_entry.sh", "/sys/fs/cgroup/memory/memory.limit_in_bytes"]
CMD ["serve"]

FROM debian:bookworm-slim AS deno
COPY --from=build /build/dist/deno /usr/local
COPY --from=build /build/tools/build/container_entry.sh /usr/local/lib/mayfly/container_entry.sh
RUN useradd --system --uid 65532 --no-create-home mayfly && install --directory --owner mayfly /data
USER mayfly
# The server writes only below its working directory.
WORKDIR /data
VOLUME /data
ENV MAYFLY_HOST=0.0.0.0,:: \
    MAYFLY_DATA_DIR=/data \
    MAYFLY_LOG_FORMAT=json
EXPOSE 6379 7171 7272
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=3s --start-period=60s CMD ["mayfly", "ping"]
ENTRYPOINT ["sh", "/usr/local/lib/mayfly/container_entry.sh", "/sys/fs/cgroup/memory/memory.limit_in_bytes"]
CMD ["serve"]

#!/bin/sh
# The command `mayfly` of the image and of the self-extracting file: runs the bundle on the Deno next to it.
# portable_folder.ts fills in the placeholders.
lib=${0%/*}/../lib/mayfly
# Deno would load the modules that this variable names for Node.js programs, such as a tracing agent.
unset NODE_OPTIONS
export DENO_NO_UPDATE_CHECK=1 DENO_NO_PACKAGE_JSON=1
if [ @IS_TRACING@ = true ]; then export OTEL_DENO="${OTEL_DENO-true}"; fi

# Deno uses its cache of parsed modules only if it can write to it. /dev/shm is writable even on a read-only root.
if [ -w "$lib" ]; then DENO_DIR=$lib/cache; else DENO_DIR=/dev/shm/mayfly-$(id -u); fi
export DENO_DIR
if mkdir -m 700 "$DENO_DIR" 2>/dev/null; then
  # A server that filled the cache itself would keep the parser's memory.
  "$lib/mayfly" cache --no-config "$lib"/bundle/*.js "$lib"/bundle/threads/*.js </dev/null >/dev/null 2>&1
elif [ -L "$DENO_DIR" ] || [ ! -O "$DENO_DIR" ]; then
  # Deno cannot create this path, so it keeps the cache in memory.
  DENO_DIR=/dev/null/cache
fi

exec "$lib/mayfly" @DENO_ARGUMENTS@ "$lib/bundle/main.js" "$@"

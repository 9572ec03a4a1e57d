#!/bin/sh
# The container image's entry point: passes the container's memory limit on to mayfly.
limit_file=${1:?the file with the limit}
shift

# With cgroup v1 the runtime looks for the memory limit under the host's path, which does not exist in the container.
if [ -z "$MAYFLY_MEMORY_LIMIT" ] && [ -r "$limit_file" ]; then
  limit=$(cat "$limit_file")
  # Without a limit the number is near 2^63.
  [ ${#limit} -gt 15 ] || export MAYFLY_MEMORY_LIMIT="$limit"
fi

exec mayfly "$@"

#!/bin/sh
# The start of mayfly's self-extracting file: unpacks the archive that follows it, and replaces itself with the server.
# self_extracting_file.ts fills in the placeholders.
fail() { printf 'mayfly: %s\n' "$1" >&2; exit 1; }
[ "$(PATH=$PATH:/usr/bin:/bin wc -c <"$0")" -ge @FILE_BYTES@ ] || fail "cannot unpack $0: it is damaged or incomplete"

# Prints the first folder from $1 upwards in which another user could replace files. A sticky folder is safe.
exposed_ancestor() {
  path=$1
  while [ -n "$path" ] && [ "$MAYFLY_UNPACK_TRUST_PARENTS" != yes ]; do
    path=${path%/*}
    set -- "${path:-/}" "$@"
  done
  cd / && find "$@" -prune \( ! -user "$uid" ! -user 0 -o \( -perm -020 -o -perm -002 \) ! -perm -1000 \) -print | tail -n 1
}

# Sets $root to the real path of $1. If that folder is unusable, sets $problem and returns 1.
use_root() {
  problem=$(mkdir -p -- "$1" 2>&1) && root=$(cd -P -- "$1" 2>/dev/null && pwd -P) ||
    { problem="cannot create $1: ${problem:-Permission denied}"; return 1; }
  exposed=$(exposed_ancestor "$root")
  problem="cannot use $1: another user owns or can write $exposed; if it is yours, run chmod go-w on it"
  trust="MAYFLY_UNPACK_TRUST_PARENTS=yes, at the risk that such a user replaces the program"
  case $exposed in
    "") ;;
    "$root") problem="$problem; or use a folder in it with $trust"; return 1 ;;
    *) problem="$problem; or accept it with $trust"; return 1 ;;
  esac
  problem="cannot unpack into $1: it is read-only"
  [ -w "$root" ] || [ -d "$root/$name" ]
}

# Whether $root allows programs, and has the unpacked folder or space for it.
can_hold() {
  [ -x "$root/$name/bin/mayfly" ] && return
  probe=$(mktemp "$root/mayfly-unpacking.XXXXXX") && chmod u+x "$probe" && [ -x "$probe" ]
  set -- "$?" $(df -Pk "$root" | tail -n 1)
  rm -f "$probe"
  [ "$1" = 0 ] && ! [ "$5" -lt @FOLDER_KIB@ ]
} 2>/dev/null

is_intact() (
  cd "$1" && [ -s checksums ] && [ "$(cut -d ' ' -f 3 checksums | xargs cksum)" = "$(cat checksums)" ]
) 2>/dev/null

unpack() {
  temporary=$(mktemp -d "$root/mayfly-unpacking.XXXXXX" 2>&1) || fail "cannot unpack into $root: $temporary; $advice"
  trap 'rm -rf "$temporary"' EXIT
  trap 'exit 1' HUP INT TERM
  if ! errors=$({ tail -c +@ARCHIVE_START@ <"$0" | gzip -dc | (cd "$temporary" && tar -xof -); } 2>&1) ||
    ! is_intact "$temporary/$name"; then
    tail -c +@ARCHIVE_START@ <"$0" | gzip -t 2>/dev/null || fail "cannot unpack $0: it is damaged or incomplete: $errors"
    fail "cannot unpack into $root: $(printf '%s\n' "$errors" | sed -n 1,2p); $advice"
  fi
  chmod -R go= "$temporary/$name"
  touch "$temporary/$name"
  if [ -e "$folder" ] && ! is_intact "$folder"; then mv "$folder" "$temporary/damaged" 2>/dev/null; fi
  # The rename fails if a concurrent start was faster, and that folder is just as good.
  errors=$(mv "$temporary/$name" "$root/" 2>&1) || is_intact "$folder" || fail "cannot replace $folder: $errors"
}

# Removes what a killed start left behind, and the versions that were not started for 30 days.
remove_leftovers() {
  find "$root"/mayfly-unpacking.?????? -prune -user "$uid" -mtime +0 -exec rm -rf {} +
  # Only Linux shows whether a version still runs: it refuses to open a running program for writing.
  [ "$(uname -s)" = Linux ] || return
  for runtime in "$root"/mayfly-*/lib/mayfly/mayfly; do
    old=${runtime%/lib/mayfly/mayfly}
    [ -f "$old/checksums" ] && [ -n "$(find "$old" -prune -user "$uid" -mtime +29)" ] && true >>"$runtime" && rm -rf "$old"
  done
} 2>/dev/null

# Prints the unpacked folder. It runs in a subshell, so the server inherits none of its settings.
prepare() {
  umask 077
  unset CDPATH GZIP NODE_OPTIONS TAR_OPTIONS
  export LC_ALL=C PATH="$PATH:/usr/bin:/bin"
  for program in cksum find gzip mktemp tar xargs; do
    command -v "$program" >/dev/null || fail "cannot unpack $0: the program $program is not installed"
  done
  [ "$(uname -s)" != Linux ] || [ -e /proc/self/exe ] || fail "cannot run without /proc: mount it"
  name=@NAME@
  uid=$(id -u)
  temporary=
  advice="set MAYFLY_UNPACK_DIR to another folder"
  if [ -n "$MAYFLY_UNPACK_DIR" ]; then
    use_root "$MAYFLY_UNPACK_DIR"
  else
    # Under sudo, HOME may belong to another user. A cache folder would not do, because users empty it at any time.
    { [ -O "$HOME" ] && use_root "${XDG_DATA_HOME:-$HOME/.local/share}/mayfly" && can_hold; } ||
      use_root "${TMPDIR:-/tmp}/mayfly-$uid"
  fi || fail "$problem; $advice"

  folder=$root/$name
  [ -e "$folder" ] || [ -L "$folder" ] || unpack
  # Only Deno writes below `cache`, which it does with the server's umask.
  exposed=$(find "$folder" \( -type l -o ! -user "$uid" -o -perm -020 -o -perm -002 \) -print -o -name cache -prune 2>/dev/null)
  [ -z "$exposed" ] ||
    fail "cannot use $folder: another user owns or can write $(printf '%s\n' "$exposed" | sed -n 1p); remove it, or $advice"
  if [ -z "$temporary" ] && ! is_intact "$folder"; then
    printf 'mayfly: %s is damaged; unpacking it again\n' "$folder" >&2
    unpack
  fi
  errors=$("$folder/lib/mayfly/mayfly" --version 2>&1) || case $errors in
    *"Permission denied"* | *"not permitted"*) fail "cannot run programs in $root: it is probably mounted noexec; $advice" ;;
    *) fail "cannot run this file, which was built for @TARGET@: $errors" ;;
  esac
  touch "$folder" 2>/dev/null
  remove_leftovers
  printf '%s\n' "$folder"
}

# Without a handler, process 1 of a container would ignore these signals.
trap 'exit 130' INT
trap 'exit 143' TERM
mayfly_folder=$(prepare </dev/null) || exit 1
# The server loads code on demand. systemd does not clean a temporary folder that is locked.
if command -v flock >/dev/null && ! { true <&9; } 2>/dev/null; then exec 9<"$mayfly_folder" && flock -n -s 9 2>/dev/null; fi
exec "$mayfly_folder/bin/mayfly" "$@"

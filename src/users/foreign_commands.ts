// Redis commands that this server does not have. Rules may name them, so that an ACL file from Redis loads unchanged.

export const FOREIGN_COMMANDS: ReadonlySet<string> = new Set([
  "failover",
  "migrate",
  "pfdebug",
  "pfselftest",
  "psync",
  "replconf",
  "replicaof",
  "restore-asking",
  "sentinel",
  "slaveof",
  "sync",
  "waitaof",
]);

/** Containers that have more subcommands in Redis than here. */
export const PARTIAL_CONTAINERS: ReadonlySet<string> = new Set(["cluster", "debug", "module"]);

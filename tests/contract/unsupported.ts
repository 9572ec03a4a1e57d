// The commands and options of Redis 8.8 and Valkey 9.1 that mayfly lacks. The manual's table is
// generated from it.

interface Unsupported {
  readonly feature: string;
  /** Commands, `container|subcommand`, or `command:OPTION`, separated by spaces. */
  readonly names: string;
  readonly alternative: string;
}

export const UNSUPPORTED: readonly Unsupported[] = [
  {
    feature: "Arrays",
    names:
      "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget " +
      "armset arnext arop arring arscan arseek arset",
    alternative: "lists or hashes",
  },
  {
    feature: "Vector sets",
    names:
      "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
    alternative: "vector search with FT.SEARCH",
  },
  {
    feature: "Redis replication",
    names: "failover psync replicaof slaveof shutdown:FAILOVER shutdown:SAFE " +
      "client|import-source",
    alternative: "[a cluster](../cluster.md); `mayfly import --follow` to copy data",
  },
  {
    feature: "Key and slot migration",
    names:
      "migrate restore-asking trimslots cluster|migration cluster|syncslots cluster|flushslot " +
      "cluster|migrateslots cluster|getslotmigrations cluster|cancelslotmigrations",
    alternative: "DUMP and RESTORE; `mayfly cluster`",
  },
  {
    feature: "Cluster inspection",
    names: "clusterscan cluster|slot-stats",
    alternative: "SCAN on each primary; CLUSTER SHARDS",
  },
  {
    feature: "Hot keys and command logs",
    names: "hotkeys commandlog",
    alternative: "SLOWLOG, MONITOR, OBJECT FREQ",
  },
  {
    feature: "Debugging",
    names: "script|debug pfdebug pfselftest",
    alternative: "`redis.log()` in scripts",
  },
  {
    feature: "Canceling a snapshot",
    names: "bgsave:CANCEL",
    alternative: "none; snapshots do not fork or block",
  },
];

const NAMES = new Set(UNSUPPORTED.flatMap(({ names }) => names.split(" ")));

export function isUnsupported(name: string): boolean {
  return NAMES.has(name) || NAMES.has(name.split("|")[0]);
}

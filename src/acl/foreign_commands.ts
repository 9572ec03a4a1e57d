// Commands and ACL categories of Redis and Valkey that this server lacks. Rules may name them, so
// that ACL files from those servers load unchanged.

const COMMANDS: ReadonlySet<string> = new Set(
  [
    "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset",
    "arnext arop arring arscan arseek arset",
    "vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim",
    "failover migrate psync replicaof restore-asking slaveof",
    "clusterscan commandlog hotkeys pfdebug pfselftest sflush trimslots",
    "client|import-source script|debug",
  ].flatMap((line) => line.split(" ")),
);

/**
 * Container commands that have more subcommands in Redis or Valkey, and the commands of modules.
 */
const FOREIGN_NAME_PATTERN =
  /^(?:cluster|debug|module|sentinel)\||^(?:bf|cf|cms|_?ft|json|tdigest|topk|ts)\.\w/;

/** The categories of the modules for probabilistic types and time series. */
export const FOREIGN_CATEGORIES: ReadonlySet<string> = new Set([
  "bloom",
  "cms",
  "cuckoo",
  "tdigest",
  "timeseries",
  "topk",
]);

/**
 * Returns whether `name` may be a command that only Redis or Valkey has. `name` is in lower case,
 * and may be `container|subcommand`.
 */
export function isForeignCommand(name: string): boolean {
  return COMMANDS.has(name) || COMMANDS.has(name.split("|", 1)[0]) ||
    FOREIGN_NAME_PATTERN.test(name);
}

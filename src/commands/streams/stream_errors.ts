// Error replies of the stream commands, in Redis's words.

export const BAD_ID = "ERR Invalid stream ID specified as stream command argument";
export const ID_ZERO = "ERR The ID specified in XADD must be greater than 0-0";
export const ID_TOO_SMALL =
  "ERR The ID specified in XADD is equal or smaller than the target stream top item";
export const IDS_EXHAUSTED =
  "ERR The stream has exhausted the last possible ID, unable to add more items";
export const BAD_START = "ERR invalid start ID for the interval";
export const BAD_END = "ERR invalid end ID for the interval";
export const TWO_STRATEGIES =
  "ERR syntax error, MAXLEN and MINID options at the same time are not compatible";
export const MAXLEN_NEGATIVE = "ERR The MAXLEN argument must be >= 0.";
export const LIMIT_NEGATIVE = "ERR The LIMIT argument must be >= 0.";
export const LIMIT_ALONE =
  "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy";
export const LIMIT_EXACT = "ERR syntax error, LIMIT cannot be used without the special ~ option";
export const NO_STRATEGY = "ERR syntax error, XTRIM must be called with a trimming strategy";
export const SETID_BELOW_DELETED =
  "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id";
export const SETID_TOO_SMALL =
  "ERR The ID specified in XSETID is smaller than the target stream top item";
export const ADDED_NEGATIVE = "ERR entries_added must be positive";
export const ADDED_TOO_SMALL =
  "ERR The entries_added specified in XSETID is smaller than the target stream length";
export const BLOCK_NO_INTEGER = "ERR timeout is not an integer or out of range";
export const SETID_BELOW_CURRENT =
  "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id";
export const IDMP_TWICE = "ERR syntax error, IDMP/IDMPAUTO specified multiple times";
export const IDMP_WITH_ID =
  "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs";
export const CLAIM_OF_XREAD =
  "ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.";
export const CLAIM_NO_INTEGER = "ERR min-idle-time is not an integer or out of range";
export const CLAIM_NEGATIVE = "ERR min-idle-time must be a positive integer";
export const GROUP_OF_XREAD =
  "ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.";
export const NOACK_OF_XREAD =
  "ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.";
export const NO_GROUP_OPTION = "ERR Missing GROUP option for XREADGROUP";
export const NEW_WITHOUT_GROUP =
  "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.";
export const NO_KEY_FOR_GROUP =
  "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.";
export const BUSY_GROUP = "BUSYGROUP Consumer Group name already exists";
export const READ_NEGATIVE = "ERR value for ENTRIESREAD must be positive or -1";

export function noGroupToRead(key: string, group: string): string {
  return `${noGroup(key, group)} in XREADGROUP with GROUP option`;
}

export function noGroup(key: string, group: string): string {
  return `NOGROUP No such key '${key}' or consumer group '${group}'`;
}

export function noGroupOfKey(key: string, group: string): string {
  return `NOGROUP No such consumer group '${group}' for key name '${key}'`;
}

export function badNumber(option: string, command: string): string {
  return `ERR Invalid ${option} argument for ${command}`;
}

export function unknownClaimOption(option: string): string {
  return `ERR Unrecognized XCLAIM option '${option}'`;
}

export function unbalanced(command: string): string {
  const ids = command === "xread" ? "ID, '+', or '$'" : "ID or '>'";
  return `ERR Unbalanced '${command}' list of streams: for each stream key an ${ids} must be specified.`;
}

export function meaninglessId(sign: string): string {
  return `ERR The ${sign} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The ${sign} ID would just return an empty result set.`;
}

export function emptyName(option: string, name: string): string {
  return `ERR syntax error, ${option} requires a non-empty ${name} ID`;
}

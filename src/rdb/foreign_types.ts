// The RDB types and opcodes of Redis and Valkey that cannot be decoded, for error messages.

/** The first RDB version number of Valkey 9 and later, which use types above 22 differently. */
export const VERSION_VALKEY = 80;
export const VALKEY_TYPE_MAX = 22;
/** The first RDB version number of Redis after 8.10, which may use type 33 differently. */
const VERSION_AFTER_8_10 = 16;
const TYPE_ARRAY = 28;
const REDIS_8_12_NAMES: Readonly<Record<number, string>> = {
  33: "a compressed bitmap",
  34: "a set with expiring members",
  35: "a set with expiring members",
  241: "a key with the NO-EVICT attribute",
};
const VALKEY_9_2_NAMES: Readonly<Record<number, string>> = {
  23: "a path hash",
  242: "a command from a forkless sync",
};
/** Redis has four types for hashes that share their field names, and an opcode for the names. */
const TEMPLATE_TYPES = [29, 30, 31, 32, 242];

export function isTemplateHash(type: number, version: number): boolean {
  return version < VERSION_VALKEY && TEMPLATE_TYPES.includes(type);
}

/** Describes a value of such a type, in a file or payload of the given RDB version. */
export function foreignTypeName(type: number, version: number): string {
  if (isTemplateHash(type, version)) return "a template hash of Redis 8.10";
  if (version >= VERSION_VALKEY) {
    return type in VALKEY_9_2_NAMES ? `${VALKEY_9_2_NAMES[type]} of Valkey 9.2` : "a value";
  }
  if (version >= VERSION_AFTER_8_10 && type in REDIS_8_12_NAMES) {
    return `${REDIS_8_12_NAMES[type]} of Redis 8.12`;
  }
  return type === TYPE_ARRAY ? "an array" : "a value";
}

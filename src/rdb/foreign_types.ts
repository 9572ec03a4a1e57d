// The RDB types and opcodes of Redis and Valkey that cannot be decoded, for error messages.

/** The first RDB version number of Valkey 9 and later, which use types above 22 differently. */
export const VERSION_VALKEY = 80;
export const VALKEY_TYPE_MAX = 22;
const TYPE_PATH_HASH = 23, TYPE_ARRAY = 28;
/** Redis has four types for hashes that share their field names, and an opcode for the names. */
const TEMPLATE_TYPES = [29, 30, 31, 32, 242];

export function isTemplateHash(type: number, version: number): boolean {
  return version < VERSION_VALKEY && TEMPLATE_TYPES.includes(type);
}

/** Describes a value of such a type, in a file or payload of the given RDB version. */
export function foreignTypeName(type: number, version: number): string {
  if (isTemplateHash(type, version)) return "a template hash of Redis 8.10";
  if (version < VERSION_VALKEY) return type === TYPE_ARRAY ? "an array" : "a value";
  return type === TYPE_PATH_HASH ? "a path hash of Valkey 9.2" : "a value";
}

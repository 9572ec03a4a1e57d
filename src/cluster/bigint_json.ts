// JSON that preserves bigints, for the 64-bit epoch IDs in heartbeats and snapshot manifests.
const BIGINT = /^\d+n$/;

export function encodeJson(value: unknown): Uint8Array<ArrayBuffer> {
  const text = JSON.stringify(value, (_, each) => typeof each === "bigint" ? `${each}n` : each);
  return new TextEncoder().encode(text);
}

/** Throws on invalid JSON. */
export function decodeJson<Value>(bytes: Uint8Array): Value {
  return JSON.parse(
    new TextDecoder().decode(bytes),
    (_, each) => typeof each === "string" && BIGINT.test(each) ? BigInt(each.slice(0, -1)) : each,
  );
}

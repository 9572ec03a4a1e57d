// Parses the body of /put.

const MS_PER_S = 1000;

/** A parsed body. `ttl` is in seconds. */
export interface PutBody {
  readonly key: string;
  readonly value: string;
  readonly ttl?: number;
}

/** Returns null unless the body is an object whose key and value are well-formed strings. */
export function parsePut(text: string): PutBody | null {
  let body: Partial<PutBody> | null;
  try {
    body = JSON.parse(text);
  } catch {
    return null;
  }
  const { key, value, ttl } = body ?? {};
  if (typeof key !== "string" || key === "" || !key.isWellFormed()) return null;
  if (typeof value !== "string" || !value.isWellFormed()) return null;
  if (ttl === undefined) return { key, value };
  return typeof ttl === "number" && ttl > 0 && Number.isSafeInteger(Math.ceil(ttl * MS_PER_S))
    ? { key, value, ttl }
    : null;
}

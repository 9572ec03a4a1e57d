// The code in which a lost guard can lose data, give a wrong answer or let someone in.

/** Each area has the source files that match any of its patterns. A test finds stale patterns. */
export const CRITICAL_AREAS: ReadonlyMap<string, readonly RegExp[]> = new Map([
  ["wal", [/^src\/wal\/(?!text\/)/, /^src\/persistence\//]],
  ["expiry", [
    /^src\/store\/.*(expir|eviction)/,
    /^src\/engine\/.*(expir|eviction)/,
    /^src\/clock\.ts/,
    /^src\/keyspace\/ttl_policy\.ts/,
  ]],
  ["acl", [/^src\/acl\//]],
  ["proxy", [
    /^src\/proxy\/[^/]+$/,
    /^src\/proxy\/answers\//,
    /^src\/proxy\/apis\//,
    /^src\/proxy\/batches\//,
    /^src\/proxy\/calls\//,
    /^src\/proxy\/content\//,
    /^src\/proxy\/keys\//,
    /^src\/proxy\/policy\//,
    /^src\/proxy\/revalidation\//,
    /^src\/proxy\/versions\//,
    /^src\/proxy\/.*\/(?:cache_entry|decimal_words)\.ts/,
    /^src\/proxy\/.*\/proxy_headers\.ts/,
  ]],
]);

/** Returns true if the file is in `scope`, which is a critical area, a folder or a file. */
export function isInScope(path: string, scope: string): boolean {
  const patterns = CRITICAL_AREAS.get(scope);
  if (patterns !== undefined) return patterns.some((pattern) => pattern.test(path));
  return `${path}/`.startsWith(scope.endsWith("/") ? scope : `${scope}/`);
}

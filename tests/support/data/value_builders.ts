// Commands that build a value of about a given size, for each way in which values are stored.
type Builder = (key: string, bytes: number, tag: string) => string[][];

function elements(bytes: number, eachBytes: number, tag: string): string[] {
  return Array.from(
    { length: Math.ceil(bytes / eachBytes) },
    (_, i) => `${tag}:${i}:`.padEnd(eachBytes, "x"),
  );
}

function hashOf(eachBytes: number): Builder {
  return (
    key,
    bytes,
    tag,
  ) => [[
    "HSET",
    key,
    "tag",
    tag,
    ...elements(bytes, eachBytes, tag).flatMap((value, i) => [`f${i}`, value]),
  ]];
}

function sortedSetOf(eachBytes: number): Builder {
  return (
    key,
    bytes,
    tag,
  ) => [["ZADD", key, ...elements(bytes, eachBytes, tag).flatMap((member, i) => [`${i}`, member])]];
}

export const VALUE_BUILDERS: Readonly<Record<string, Builder>> = {
  "string": (key, bytes, tag) => [["SET", key, tag.padEnd(bytes, "x")]],
  "JSON document": (
    key,
    bytes,
    tag,
  ) => [["JSON.SET", key, "$", JSON.stringify({ n: 0, items: elements(bytes, 900, tag) })]],
  "hash": hashOf(700),
  "hash of long values": hashOf(20_000),
  "hash of blocks": hashOf(500_000),
  "set": (key, bytes, tag) => [["SADD", key, ...elements(bytes, 700, tag)]],
  "sorted set": sortedSetOf(700),
  "sorted set of long members": sortedSetOf(20_000),
  "list": (key, bytes, tag) => [["RPUSH", key, ...elements(bytes, 700, tag)]],
  "list of long elements": (key, bytes, tag) => [["RPUSH", key, ...elements(bytes, 9000, tag)]],
  "stream": (key, bytes, tag) => [
    ...elements(bytes, 9000, tag).map((value, i) => ["XADD", key, `1-${i}`, "f", value]),
    ["XGROUP", "CREATE", key, "group", "0"],
  ],
};

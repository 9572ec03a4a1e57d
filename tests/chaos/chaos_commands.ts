// Random commands on all data types for the chaos test, and the commands that read their keys back.
//
// Every command is deterministic and succeeds, so that a standalone server can serve as the model.

const below = (count: number) => Math.floor(Math.random() * count);
const pick = <Item>(items: readonly Item[]) => items[below(items.length)]!;
const some = (countMax: number, item: () => string[]) =>
  Array.from({ length: 1 + below(countMax) }, item).flat();
/** Of 600, so that collections grow beyond their compact encodings. */
const member = () => `m${below(600)}`;
const text = () => "v".repeat(below(20) === 0 ? below(12_000) : below(30));
/** Each width in which a score is stored. */
const score = () => `${pick([below(9) - 4, below(60_000), below(2 ** 40), below(1000) / 7])}`;
/** In the year 2096, so that nothing expires between two reads. */
const later = () => `${4e12 + below(1e6)}`;

export const SCRIPT = `
local moved = redis.call('lpop', KEYS[1]) or ARGV[1]
redis.call('zincrby', KEYS[2], #moved, ARGV[1])
return redis.call('zcard', KEYS[2])`;

type Generator = (key: (name: string) => string, number: number) => string[][];

const GENERATORS: readonly Generator[] = [
  (key) => [["SET", key("string"), text(), ...pick([[], ["PXAT", later()], ["KEEPTTL"]])]],
  (key) => [["APPEND", key("string"), text()], ["SETBIT", key("string"), `${below(999)}`, "1"]],
  (key) => [["HSET", key("hash"), ...some(40, () => [member(), text()])]],
  (key) => [["HDEL", key("hash"), ...some(20, () => [member()])]],
  (key) => [["HPEXPIREAT", key("hash"), later(), "FIELDS", "2", member(), member()]],
  (key) => [[pick(["LPUSH", "RPUSH"]), key("list"), ...some(20, () => [text()])]],
  (key) => [["LTRIM", key("list"), `${below(3)}`, "300"], ["LREM", key("list"), "1", text()]],
  (key) => [[pick(["SADD", "SADD", "SREM"]), key("set"), ...some(40, () => [member()])]],
  (
    key,
  ) => [[
    "ZADD",
    key("zset"),
    ...pick([[], ["GT"], ["XX"]]),
    ...some(60, () => [score(), member()]),
  ]],
  (key) => [["ZADD", key("zset"), ...some(60, () => [score(), member()])]],
  (key) => [["ZINCRBY", key("zset"), score(), member()], ["ZREM", key("zset"), member(), member()]],
  (key) => [[pick(["ZPOPMIN", "ZPOPMAX"]), key("zset"), `${below(30)}`]],
  (key) => [["ZREMRANGEBYRANK", key("zset"), `${below(99)}`, `${below(99)}`]],
  (key) => [["ZUNIONSTORE", key("union"), "2", key("zset"), key("set"), "AGGREGATE", "MAX"]],
  (key) => [["ZUNIONSTORE", key("union"), "1", key("zset"), "WEIGHTS", pick(["-1", "0"])]],
  (key) => [["ZRANGESTORE", key("union"), key("zset"), "0", `${below(300)}`]],
  (key) => [["PFADD", key("sketch"), ...some(20, () => [`${below(1e6)}`])]],
  (key, number) => [
    ["XADD", key("stream"), "MAXLEN", "200", `${number}-*`, member(), text()],
    ["XDEL", key("stream"), `${below(number)}-0`],
  ],
  (key, number) => [
    // 0.1.0 removes the TTL of a replaced document, and later versions keep it.
    ["PERSIST", key("json")],
    ["JSON.SET", key("json"), "$", JSON.stringify({ [member()]: [number, text()] })],
  ],
  (key) => [["EVAL", SCRIPT, "2", key("list"), key("zset"), member()]],
  (key) => [["PEXPIREAT", key(pick(NAMES)), later()]],
  (key) => [[below(8) === 0 ? "DEL" : "PERSIST", key(pick(NAMES))]],
];

const READS: Readonly<Record<string, readonly string[]>> = {
  string: ["GET"],
  hash: ["HGETALL"],
  list: ["LRANGE", "0", "-1"],
  set: ["SMEMBERS"],
  zset: ["ZRANGE", "0", "-1", "WITHSCORES"],
  union: ["ZRANGE", "0", "-1", "WITHSCORES"],
  sketch: ["PFCOUNT"],
  stream: ["XRANGE", "-", "+"],
  json: ["JSON.GET"],
};
const NAMES = Object.keys(READS);
const MEMBERS = Array.from({ length: 600 }, (_, i) => `m${i}`);

/** In a sharded cluster, 0.1.0 mistakes ZUNIONSTORE's key count for a key and replies CROSSSLOT. */
export const worksInRelease = ([name]: readonly string[]) => name !== "ZUNIONSTORE";

/** The commands of transaction `number` on the keys with this hash tag. */
export function randomCommands(tag: string, number: number): string[][] {
  return Array.from({ length: 1 + below(4) }, () => pick(GENERATORS))
    .flatMap((generate) => generate((name) => `${tag}${name}`, number));
}

/** Commands that read everything under this hash tag. */
export function readCommands(tag: string): string[][] {
  return [
    ...Object.entries(READS).flatMap(([name, [command, ...args]]) => [
      [command!, `${tag}${name}`, ...args],
      ["PEXPIRETIME", `${tag}${name}`],
    ]),
    ["HPEXPIRETIME", `${tag}hash`, "FIELDS", `${MEMBERS.length}`, ...MEMBERS],
    // A large sorted set keeps its scores twice: in order, and by member.
    ["ZMSCORE", `${tag}zset`, ...MEMBERS],
  ];
}

/** Compares scores as numbers, because 0.1.0 formats some of them differently. */
export function replyText(reply: unknown): string {
  return JSON.stringify(
    reply,
    (_, value) =>
      typeof value === "string" && /^-?\d+\.\d+(?:e[+-]\d+)?$/.test(value) ? `${+value}` : value,
  );
}

/** A reply as text, without the order of a hash's fields or a set's members. */
export function canonical([name]: readonly string[], reply: unknown): string {
  const items = reply as string[];
  if (name === "SMEMBERS") return JSON.stringify(items.toSorted());
  if (name !== "HGETALL") return replyText(reply);
  return JSON.stringify(items.flatMap((item, i) => i % 2 ? [] : `${item}=${items[i + 1]}`).sort());
}

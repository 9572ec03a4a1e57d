// Sorted set calls whose replies must match Redis's.
import { payload } from "./calls_keys.ts";
import type { Call } from "./redis_calls.ts";

const BYTES = "\\x00\\xff\\r\\n\\x80";
const LONG = "m".repeat(65);
/** Enough members to fill several segments, optionally with equal scores. */
const scored = (count: number, step = 1) =>
  Array.from({ length: count }, (_, i) => `${Math.floor(i / step)} m${i}`).join(" ");

/** Each command with its minimum arguments, to run on missing keys and keys of other types. */
const SHORTEST = [
  ...["ZADD k 1 m", "ZADD k XX 1 m", "ZADD k XX INCR 1 m", "ZINCRBY k 1 m", "ZREM k m", "ZCARD k"],
  ...[
    "ZSCORE k m",
    "ZMSCORE k m n",
    "ZRANK k m",
    "ZREVRANK k m",
    "ZCOUNT k 0 1",
    "ZLEXCOUNT k - +",
  ],
  ...["ZRANGE k 0 -1", "ZRANGE k 0 -1 WITHSCORES", "ZRANGE k 0 1 BYSCORE", "ZRANGE k - + BYLEX"],
  ...["ZREVRANGE k 0 -1", "ZRANGEBYSCORE k 0 1", "ZREVRANGEBYSCORE k 1 0", "ZRANGEBYLEX k - +"],
  ...["ZREVRANGEBYLEX k + -", "ZRANGESTORE d k 0 -1", "ZREMRANGEBYRANK k 0 -1"],
  ...["ZREMRANGEBYSCORE k 0 1", "ZREMRANGEBYLEX k - +", "ZPOPMIN k", "ZPOPMAX k", "ZPOPMIN k 2"],
  ...["ZPOPMAX k 0", "ZMPOP 1 k MIN", "ZMPOP 2 other k MAX COUNT 2", "ZRANDMEMBER k"],
  ...["ZRANDMEMBER k 2", "ZRANDMEMBER k -2 WITHSCORES", "ZRANDMEMBER k 0", "ZSCAN k 0"],
  ...["ZUNION 1 k", "ZINTER 2 k other", "ZDIFF 1 k WITHSCORES", "ZINTERCARD 1 k"],
  ...["ZUNIONSTORE d 1 k", "ZINTERSTORE d 2 other k", "ZDIFFSTORE d 1 k"],
];
const NAMES = [...new Set(SHORTEST.map((call) => call.split(" ")[0]))];
const ARITIES = NAMES.flatMap((name) => [name, `${name} k`]).concat(
  ["ZADD k 1", "ZADD k 1 m 2", "ZADD k NX", "ZADD k NX 1", "ZINCRBY k 1", "ZINCRBY k 1 m n"],
  ["ZREM k", "ZCARD k m", "ZSCORE k m n", "ZCOUNT k 1", "ZCOUNT k 1 2 3", "ZLEXCOUNT k - + x"],
  ["ZRANGE k 0", "ZRANGE k 0 1 2", "ZREMRANGEBYRANK k 0", "ZREMRANGEBYRANK k 0 1 2"],
  ["ZREMRANGEBYSCORE k 0 1 2", "ZREMRANGEBYLEX k - + 2", "ZPOPMIN k 1 2", "ZPOPMAX k 1 2"],
  ["ZRANDMEMBER k 1 WITHSCORES x", "ZRANGESTORE d k 0", "ZUNIONSTORE d 1", "ZMPOP 1 k"],
);
/** String and hash commands, which must reject a sorted set. */
const OF_OTHERS = [
  ...["GET z", "GETSET z v", "GETDEL z", "GETRANGE z 0 1", "SETRANGE z 0 x", "STRLEN z"],
  ...["APPEND z x", "INCR z", "SET z v GET", "SETBIT z 1 1", "BITCOUNT z", "BITOP NOT d z"],
  ...["HSET z f v", "HGET z f", "HGETALL z", "HDEL z f", "SADD z m", "SMEMBERS z", "MGET z z"],
];

/** Valid and invalid notations of scores. */
const SCORES = [
  ...[
    "0",
    "-0",
    "+0",
    "1",
    "01",
    "+1",
    "-1",
    "1.5",
    "1.",
    ".5",
    "-.5",
    "1e3",
    "1E-3",
    "1e400",
    "1e-400",
  ],
  ...[
    "0x10",
    "0x1.8p1",
    "inf",
    "+inf",
    "-inf",
    "Infinity",
    "-INFINITY",
    "infi",
    "nan",
    "-nan",
    "x",
  ],
  ...[
    '""',
    "\\x201",
    "1\\x20",
    "1,5",
    "32767",
    "32768",
    "-32769",
    "2147483648",
    "9007199254740993",
  ],
  ...[
    "0.1",
    "3.14159265358979323846",
    "1e17",
    "123456789012345678",
    "1.7976931348623157e308",
    "5e-324",
  ],
  ...["1_000", "1e", "e1", "--1", "+-1", "0x", "1e5000", "1f"],
];
const BOUNDS = [
  "-inf",
  "(1",
  "1",
  "(2.5",
  "2.5",
  "7",
  "(7",
  "+inf",
  "(inf",
  "x",
  "(",
  '""',
  "[1",
  "1e1",
];
const RANKS = ["0", "1", "-1", "-3", "3", "100", "-100", "x", "1.5", '""'];
const LEX = ["-", "+", "[b", "(b", "[m", "(zz", "(", "[", "b", '""', "-x", "+x"];
const pairs = (bounds: readonly string[]) =>
  bounds.flatMap((min) => bounds.map((max) => `${min} ${max}`));

const MAKE = [
  "ZADD s 1 a 2 b 2.5 c 2.5 d 7 e -3 f",
  "ZADD lex 0 a 0 ab 0 b 0 ba 0 m 0 \\xff 0 z 0 zz",
  `ZADD l ${scored(400, 3)}`,
];

const ADDS = [
  "",
  "NX",
  "XX",
  "GT",
  "LT",
  "CH",
  "INCR",
  "GT CH",
  "LT CH",
  "XX GT",
  "XX LT CH",
  "NX CH",
];
const WRONG_ADDS = ["NX XX", "NX GT", "GT LT", "NX LT", "XX NX GT", "GT LT INCR", "FOO"];

const SOURCES = ["a", "b", "l", "i", "nosuch", "set"];
const COMBINED = SOURCES.flatMap((a) => SOURCES.map((b) => `2 ${a} ${b}`)).concat(
  SOURCES.map((a) => `1 ${a}`),
  SOURCES.map((a) => `3 ${a} b l`),
);
const WEIGHED = [
  "2 a b WEIGHTS 2 3",
  "2 a b WEIGHTS 2 -1.5 AGGREGATE MIN",
  "2 a b AGGREGATE MAX WEIGHTS 1 2",
  "2 a b AGGREGATE sum",
  "2 a i AGGREGATE SUM",
  "2 i j WEIGHTS 1 1",
  "2 i j WEIGHTS 0 1 AGGREGATE MAX",
  "2 a b WEIGHTS 1",
  "2 a b WEIGHTS 1 x",
  "2 a b WEIGHTS 1 2 3",
  "2 a b WEIGHTS",
  "2 a b AGGREGATE",
  "2 a b AGGREGATE AVG",
  "2 a b FOO",
  "0 a b",
  "-1 a",
  "x a",
  "3 a b",
  "9223372036854775807 a",
];

/** A length-prefixed string for a RESTORE payload. */
const text = (word: string) => [word.length, ...Array.from(word, (char) => char.charCodeAt(0))];
const float = (value: number) => [...new Uint8Array(new Float64Array([value]).buffer)];
const listpack = (...entries: readonly (readonly number[])[]) => {
  const body = entries.flatMap((entry) => [...entry, entry.length]), bytes = 6 + body.length + 1;
  return [bytes, bytes, 0, 0, 0, entries.length, 0, ...body, 0xff];
};
const word = (value: string) => [0x80 | value.length, ...text(value).slice(1)];
const PAYLOADS = [
  payload(5, 1, ...text("a"), ...float(1.5)),
  payload(5, 3, ...text("a"), ...float(3), ...text("b"), ...float(-1), 0xc0, 7, ...float(Infinity)),
  payload(3, 2, ...text("a"), ...text("1.25"), ...text("b"), 255),
  payload(17, ...listpack(word("a"), [1], word("b"), word("2.5"))),
  // Fewer members than announced, and no members.
  payload(5, 2, ...text("a"), ...float(1)),
  payload(5, 0),
  payload(5),
];

/** Each group begins with empty databases on a fresh connection to each server. */
export const SORTED_SET_CALL_GROUPS: Readonly<Record<string, readonly Call[]>> = {
  "sorted sets that nobody waits for": [
    "ZADD z 1 a 2.5 b 3 c 4 d 5 e",
    "BZPOPMIN no z 0",
    "BZPOPMAX z 0",
    "BZMPOP 0 2 no z MAX COUNT 2",
    "BZMPOP 0 1 z MIN",
    "BZPOPMIN z 0.001",
    "BZPOPMAX z no 0.001",
    "BZMPOP 0.001 1 z MIN",
    "BZPOPMIN z x",
    "BZPOPMIN z -1",
    "BZPOPMAX z",
    "BZMPOP x 1 z MIN",
    "BZMPOP 0 0 z MIN",
    "BZMPOP 0 1 z UP",
    "BZMPOP 0 1 z MIN COUNT 0",
    "SET s v",
    "BZPOPMIN s 0",
    "BZPOPMAX z s 0",
    "BZMPOP 0 2 z s MIN",
  ],
  "sorted sets: members": [
    ...ARITIES,
    ...SHORTEST,
    "ZADD z 1 a",
    "ZADD z 1 a",
    "ZADD z 2 a 3 b 2 c 4 b",
    "ZRANGE z 0 -1 WITHSCORES",
    "ZCARD z",
    "ZSCORE z a",
    "ZSCORE z nothing",
    "ZMSCORE z a nothing b a",
    "ZRANK z a",
    "ZRANK z b",
    "ZREVRANK z b",
    "ZRANK z nothing",
    `ZADD z 5 ${BYTES} 6 "" 7 ${LONG}`,
    `ZSCORE z ${BYTES}`,
    'ZSCORE z ""',
    `ZRANK z ${LONG}`,
    "ZRANGE z 0 -1",
    "TYPE z",
    ...OF_OTHERS,
    "ZREM z a nothing a",
    'ZREM z "" b c',
    `ZREM z ${BYTES}`,
    "ZCARD z",
    `ZREM z ${LONG}`,
    "EXISTS z",
    "TYPE z",
    "SET string v",
    "HSET hash f v",
    ...SHORTEST.map((call) => call.replace(/\bk\b/, "string")),
    ...SHORTEST.map((call) => call.replace(/\bk\b/, "hash")),
  ],
  "sorted sets: scores": [
    ...SCORES.flatMap((score) => [
      `ZADD z ${score} m`,
      "ZSCORE z m",
      `ZINCRBY z ${score} m`,
      `ZINCRBY z ${score} n${score}`,
      "ZRANGE z 0 -1 WITHSCORES",
      "DEL z",
    ]),
    "ZADD z inf a -inf b",
    "ZINCRBY z -inf a",
    "ZINCRBY z inf a",
    "ZADD z INCR inf b",
    "ZADD z 1 c x d",
    "ZRANGE z 0 -1 WITHSCORES",
    "ZINCRBY z 0.1 c",
    "ZINCRBY z 0.2 c",
    "ZINCRBY z 1e300 c",
  ],
  "sorted sets: how members are added": [
    "ZADD z 5 a 5 b",
    ...[...ADDS, ...WRONG_ADDS].flatMap((options) =>
      ["4 a", "6 a", "6 a", "5 new", "1 a 9 b 3 c"].flatMap((members) => [
        `ZADD z ${options} ${members}`.replace("  ", " "),
        "ZRANGE z 0 -1 WITHSCORES",
      ])
    ),
    "ZADD z nx 1 q",
    "ZADD nosuch XX 1 a",
    "EXISTS nosuch",
    "ZADD z CH CH 1 a",
    "ZADD z NX 1 a XX 2 b",
  ],
  "sorted sets: ranges by place": [
    ...MAKE,
    ...pairs(RANKS).flatMap((range) => [
      `ZRANGE s ${range}`,
      `ZRANGE s ${range} REV WITHSCORES`,
      `ZREVRANGE s ${range} WITHSCORES`,
    ]),
    "ZRANGE l 0 -1 WITHSCORES",
    "ZRANGE l 120 140",
    "ZRANGE l 120 140 REV",
    "ZREVRANGE l 0 3 WITHSCORES",
    "ZRANGE l -5 -1",
    "ZRANGE s 0 -1 LIMIT 0 1",
    "ZRANGE s 0 -1 BYSCORE BYLEX",
    "ZRANGE s 0 -1 FOO",
    "ZRANGE s 0 -1 WITHSCORES WITHSCORES REV REV",
    "ZREVRANGE s 0 -1 REV",
    "ZRANGEBYSCORE s 0 9 REV",
    ...["0", "1", "5", "133", "398"].flatMap((i) => [`ZRANK l m${i}`, `ZREVRANK l m${i}`]),
  ],
  "sorted sets: ranges by score": [
    ...MAKE,
    ...pairs(BOUNDS).flatMap((range) => [
      `ZRANGEBYSCORE s ${range}`,
      `ZRANGE s ${range} BYSCORE REV WITHSCORES`,
      `ZREVRANGEBYSCORE s ${range} LIMIT 1 2`,
      `ZCOUNT s ${range}`,
      `ZCOUNT l ${range}`,
    ]),
    ...["0 2", "1 -1", "2 100", "100 1", "-1 2", "0 0", "0 -5", "x 1", "1 x", "0"].flatMap((
      limit,
    ) => [
      `ZRANGEBYSCORE s -inf +inf WITHSCORES LIMIT ${limit}`,
      `ZREVRANGEBYSCORE s +inf -inf LIMIT ${limit} WITHSCORES`,
      `ZRANGEBYLEX lex - + LIMIT ${limit}`,
      `ZRANGE l 20 30 BYSCORE LIMIT ${limit}`,
    ]),
  ],
  "sorted sets: ranges by member": [
    ...MAKE,
    ...pairs(LEX).flatMap((range) => [
      `ZRANGEBYLEX lex ${range}`,
      `ZREVRANGEBYLEX lex ${range}`,
      `ZLEXCOUNT lex ${range}`,
    ]),
    "ZRANGE lex - + BYLEX",
    "ZRANGE lex + - BYLEX REV LIMIT 1 2",
    "ZRANGE lex - + BYLEX WITHSCORES",
    "ZRANGEBYLEX lex - + WITHSCORES",
    `ZADD names ${scored(300, 300)}`,
    "ZRANGEBYLEX names [m1 (m2",
    "ZLEXCOUNT names (m100 [m200",
    "ZREVRANGEBYLEX names [m298 [m290",
  ],
  "sorted sets: removed ranges": [
    ...["ZREMRANGEBYRANK", "ZREMRANGEBYSCORE", "ZREMRANGEBYLEX"].flatMap((name) => {
      const bounds = name.endsWith("LEX") ? LEX : name.endsWith("RANK") ? RANKS : BOUNDS;
      return pairs(bounds.filter((_, i) => i % 2 === 0)).flatMap((range) => [
        name.endsWith("LEX") ? "ZADD s 0 a 0 b 0 m 0 z" : "ZADD s 1 a 2 b 2.5 c 2.5 d 7 e -3 f",
        `${name} s ${range}`,
        "ZRANGE s 0 -1",
        "DEL s",
      ]);
    }),
    `ZADD l ${scored(400, 3)}`,
    "ZREMRANGEBYRANK l 10 250",
    "ZRANGE l 0 -1 WITHSCORES",
    "ZREMRANGEBYSCORE l 100 120",
    "ZRANGE l 0 -1 WITHSCORES",
    "ZREMRANGEBYRANK l 3 -2",
    "ZRANGE l 0 -1 WITHSCORES",
    "ZREMRANGEBYRANK l 0 -1",
    "EXISTS l",
  ],
  "sorted sets: from the ends": [
    ...MAKE,
    ...["ZPOPMIN s", "ZPOPMAX s", "ZPOPMIN s 2", "ZPOPMAX s 1", "ZPOPMIN s 0", "ZPOPMIN s -1"],
    ...["ZPOPMIN s x", "ZPOPMAX s 1.5", "ZPOPMAX s 100", "EXISTS s", "ZPOPMIN s 1"],
    ...["ZPOPMAX l 100", "ZPOPMIN l 250", "ZPOPMIN l", "ZCARD l"],
    "ZMPOP 1 lex MIN",
    "ZMPOP 2 nosuch lex MAX COUNT 2",
    "ZMPOP 2 nosuch nothing MAX",
    "ZMPOP 1 lex min count 1",
    ...["ZMPOP 0 lex MIN", "ZMPOP -1 lex MIN", "ZMPOP x lex MIN", "ZMPOP 2 lex MIN"],
    ...["ZMPOP 1 lex", "ZMPOP 1 lex FOO", "ZMPOP 1 lex MIN COUNT", "ZMPOP 1 lex MIN COUNT 0"],
    ...["ZMPOP 1 lex MIN COUNT x", "ZMPOP 1 lex MIN COUNT 1 COUNT 2", "ZMPOP 1 lex MIN FOO 1"],
    "ZMPOP 1 lex MIN COUNT 100",
    "EXISTS lex",
  ],
  "sorted sets: at random and in steps": [
    "ZADD one 1.5 a",
    ...[
      "ZRANDMEMBER one",
      "ZRANDMEMBER one 1",
      "ZRANDMEMBER one -3",
      "ZRANDMEMBER one 5 WITHSCORES",
    ],
    ...["ZRANDMEMBER one -2 WITHSCORES", "ZRANDMEMBER one 0", "ZRANDMEMBER one x"],
    ...["ZRANDMEMBER one 1 FOO", "ZRANDMEMBER one -9223372036854775808"],
    ...["ZRANDMEMBER one 9223372036854775807", "ZRANDMEMBER one 9223372036854775807 WITHSCORES"],
    "ZADD s 1 a 2 b 3.5 c 1e20 d 0.1 e",
    "?ZRANDMEMBER s 5",
    "?ZRANDMEMBER s 100",
    ...["ZSCAN s 0", "ZSCAN s 0 MATCH a", "ZSCAN s 0 COUNT 100", "ZSCAN s 0 MATCH [ab] COUNT 2"],
    ...[
      "ZSCAN s x",
      "ZSCAN s 0 COUNT 0",
      "ZSCAN s 0 COUNT x",
      "ZSCAN s 0 COUNT",
      "ZSCAN s 0 FOO 1",
    ],
    ...["ZSCAN s 0 NOVALUES", "ZSCAN nosuch 0", "ZSCAN nosuch 0 FOO", "ZSCAN nosuch x"],
    `ZADD l ${scored(300, 4)}`,
    "?ZRANDMEMBER l 300",
  ],
  "sorted sets: stored ranges": [
    ...MAKE,
    ...["0 -1", "1 2", "5 1", "-2 -1 REV", "1 3 BYSCORE", "3 1 BYSCORE REV LIMIT 0 2", "- + BYLEX"]
      .flatMap((range) => [
        `ZRANGESTORE into s ${range}`,
        "ZRANGE into 0 -1 WITHSCORES",
        "EXISTS into",
      ]),
    "ZRANGESTORE into l 100 399",
    "ZRANGE into 0 -1 WITHSCORES",
    "ZRANGESTORE s s 1 2",
    "ZRANGE s 0 -1 WITHSCORES",
    "ZRANGESTORE s nosuch 0 -1",
    "EXISTS s",
    "ZRANGESTORE into l 0 -1 WITHSCORES",
    "ZRANGESTORE into l 0 -1 LIMIT 0 1",
    "SET string v",
    "ZRANGESTORE into string 0 -1",
    "ZRANGESTORE string l 0 1",
    "TYPE string",
    "EXPIRE string 100",
    "ZRANGESTORE string l 0 2",
    "TTL string",
  ],
  "sorted sets: together": [
    ...["ZADD a 1 x 2 y 3 z", "ZADD b 10 y 20 z 0.5 w", `ZADD l ${scored(200, 2)} 5 x 6 z 7 w`],
    ...["ZADD i inf x -inf y 1 q", "ZADD j -inf x inf y 1 q", "SADD set x z m1 k", "SET string v"],
    ...["ZUNION", "ZINTER", "ZDIFF"].flatMap((name) => [
      ...COMBINED.flatMap((keys) => [
        `${name} ${keys} WITHSCORES`,
        `${name}STORE into ${keys}`,
        "ZRANGE into 0 -1 WITHSCORES",
      ]),
      ...WEIGHED.flatMap((keys) => [
        `${name} ${keys} WITHSCORES`,
        `${name}STORE into ${keys}`,
        "ZRANGE into 0 -1 WITHSCORES",
      ]),
      `${name} 2 a b`,
      `${name} 2 a string`,
      `${name} 2 nosuch string`,
      `${name}STORE into 2 a string`,
      `${name}STORE into 1 a WITHSCORES`,
      `${name}STORE string 1 a`,
      "TYPE string",
      "SET string v",
    ]),
    ...COMBINED.map((keys) => `ZINTERCARD ${keys}`),
    ...["LIMIT 1", "LIMIT 0", "LIMIT -1", "LIMIT x", "LIMIT", "FOO 1", "LIMIT 1 LIMIT 2"].map((
      limit,
    ) => `ZINTERCARD 2 a l ${limit}`),
    ...["ZINTERCARD 0 a", "ZINTERCARD x a", "ZINTERCARD 3 a b", "ZINTERCARD 2 a string"],
    "ZUNIONSTORE a 2 a b",
    "ZRANGE a 0 -1 WITHSCORES",
    "ZINTERSTORE a 2 a nosuch",
    "EXISTS a",
  ],
  "sorted sets: as any key": [
    ...MAKE,
    ...["OBJECT ENCODING s", "OBJECT ENCODING l", "OBJECT REFCOUNT s", "COPY s copied"],
    "ZRANGE copied 0 -1 WITHSCORES",
    "ZADD copied 9 new",
    "ZRANGE s 0 -1 WITHSCORES",
    "COPY l s",
    "COPY l s REPLACE",
    "ZRANGE s 0 -1 WITHSCORES",
    ...["RENAME s t", "ZCARD t", "RENAMENX copied t", "RENAMENX copied u", "MOVE u 3", "SELECT 3"],
    ...["ZRANGE u 0 -1", "SELECT 0", "EXPIRE t 100", "ZADD t 1 more", "TTL t", "PERSIST t"],
    ...["SCAN 0 TYPE zset COUNT 1000 MATCH t", "SCAN 0 TYPE hash COUNT 1000", "TOUCH t"],
    ...["DEL t", "UNLINK l", "EXISTS t l", "ZADD s 1 a", "SET s v", "GET s"],
    `ZADD long 1 ${LONG}`,
    "OBJECT ENCODING long",
    "?CONFIG GET zset-max-*",
    "CONFIG SET zset-max-listpack-entries 2",
    "ZADD e 1 a 2 b 3 c",
    "OBJECT ENCODING e",
    "CONFIG SET zset-max-listpack-entries x",
    "CONFIG SET zset-max-listpack-entries 128",
    ...PAYLOADS.flatMap((each) => [
      `RESTORE r 0 ${each} REPLACE`,
      "ZRANGE r 0 -1 WITHSCORES",
      "DEL r",
    ]),
    `RESTORE r 100000 ${PAYLOADS[1]}`,
    "TTL r",
    `RESTORE r 0 ${PAYLOADS[1]}`,
  ],
};

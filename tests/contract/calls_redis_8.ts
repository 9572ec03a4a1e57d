// Calls of the commands and options that Redis has added since 7.0.

const lines = (text: string): string[] => text.trim().split(/\s*(?:\n|;)\s*/);
const SIX_ENTRIES = [1, 2, 3, 4, 5, 6].map((id) => `XADD s ${id} f v${id}`);
/**
 * Both sides of each length at which XXH3 changes its method, and a value in each of the store's
 * forms.
 */
const DIGEST_LENGTHS = [
  0,
  1,
  3,
  4,
  8,
  9,
  16,
  17,
  32,
  33,
  96,
  97,
  128,
  129,
  240,
  241,
  1024,
  1025,
  2048,
  9000,
  500_000,
];
const SCORES =
  "0.95 0.1 1e-3 1e-5 1.5e-6 1e-7 1.2345678e-4 9999.1234567 12345.123456 12345.1234567 " +
  "1700000000.25 1e15 1e17 4.5e18 5e18 123456789012345678901 1.5e300 -0.3 5e-324";

export const REDIS_8_CALL_GROUPS: Readonly<Record<string, readonly string[]>> = {
  "digests": DIGEST_LENGTHS.flatMap((length) => [
    'SET k ""',
    ...length === 0 ? [] : [
      `SETRANGE k ${length - 1} z`,
      `SETRANGE k 0 ${"abcdefghijklmnopqrstuvwxy".repeat(50).slice(0, length - 1) || '""'}`,
    ],
    "DIGEST k",
  ]),
  "conditions": lines(`
    SET k a IFEQ a; SET k a IFNE b; SET k b IFNE a; SET k 1 IFNE c GET; SET k 2 IFDNE 65cd25028f98f158
    SET k 1 IFDEQ 65CD25028F98F158; SET k 1 IFDEQ short; DELEX k IFDNE 65cd25028f98f158; DELEX k IFEQ 2
    DELEX k IFDEQ 65cd25028f98f158; DELEX k IFXX 1; DIGEST k; RPUSH l a; DIGEST l; DELEX l IFEQ a; DELEX l
    INCREX n BYINT 5 UBOUND 3 SATURATE; MSETEX 2 a 1 b 2 NX`),
  "repeated options and the order of errors": lines(`
    MSETEX 1 a 1 XX EX x EX 5000; MSETEX 1 a 2 KEEPTTL KEEPTTL; MSETEX 1 a 3 EX 5000 PX 5000; MSETEX 0 a 1
    MSETEX 2147483648 a 1; MSETEX 2 a 1 b; HSET h a 1; HEXPIRE h 9000 NX NX FIELDS 1 a
    INCREX h LBOUND 10 UBOUND 2; INCREX a LBOUND 10 UBOUND 2 PX -1; INCREX a LBOUND 10 UBOUND 2 ENX
    INCREX a LBOUND 9223372036854775807 UBOUND 9223372036854775806; INCREX a BYINT x LBOUND y
    XGROUP CREATE s g 0 MKSTREAM MKSTREAM; XGROUP CREATE s h 0 ENTRIESREAD 0 ENTRIESREAD 0
    XGROUP SETID s g 0 ENTRIESREAD 0 ENTRIESREAD 0; XGROUP SETID s h 0 ENTRIESREAD 0 ENTRIESREAD 0
    XNACK s g FAIL IDS 2147483648 1`),
  "infinite bounds, and the digits of floats": lines(`
    INCREX a BYFLOAT 1 UBOUND inf; INCREX a BYFLOAT 1 LBOUND -inf UBOUND 1.5 SATURATE
    INCREX a BYFLOAT 1 LBOUND inf; INCREX a BYFLOAT 1 UBOUND -inf; INCREX a BYFLOAT 1 LBOUND inf UBOUND 2
    INCREX a BYFLOAT 1 LBOUND inf UBOUND inf; INCREX a BYFLOAT 1 LBOUND -inf UBOUND -inf SATURATE
    INCREX a BYFLOAT 1 LBOUND -inf UBOUND inf; INCREX a UBOUND inf; SET a -1e4932
    INCREX a BYFLOAT 1 LBOUND 1e4932 SATURATE; INCREX b BYFLOAT 1e-7; INCREX c BYFLOAT 1e17; INCREX c BYFLOAT 0.5`),
  "weights of SORT": [
    '""',
    '" 1"',
    '"1 "',
    '"1\\x00a"',
    '"\\x00a"',
    "inf",
    "nan",
    "0x10",
    "1e400",
    "1e-400",
    "1e-310",
    "1e",
    "+1",
    "1.",
  ]
    .flatMap((weight) => ["RPUSH l a", `SET wa ${weight}`, "SORT l BY w* LIMIT 1 0"]),
  "hash field options": lines(`
    HSETEX h FIELDS 2 a 1 b 2 EX 5000 FNX; HEXPIRE h 9000 FIELDS 1 a GT; HPEXPIRE h 9000 GT LT FIELDS 1 a
    HGETEX h FIELDS 1 a PERSIST; HEXPIREAT h 4102444800 FIELDS 1 a; HPEXPIREAT h 4102444800000 FIELDS 1 b
    HEXPIRETIME h FIELDS 2 a c; HPERSIST h FIELDS 1 a; HPEXPIRE h 900000 FIELDS 1 a; HEXPIRE h 0 FIELDS 1 a
    HGETDEL h FIELDS 2 a b; EXISTS h`),
  "new bit operations": [
    ...lines(
      "SET a \\x0f\\x33\\xff; SET b \\x3c; SET c \\x55\\x55; SETRANGE long 200000 xyz; SETRANGE long 1 \\x77",
    ),
    ...["DIFF", "DIFF1", "ANDOR", "ONE"].flatMap((operation) =>
      ["a", "a b", "b a c", "a a none", "long a c", "a long long"].flatMap((
        keys,
      ) => [`BITOP ${operation} out ${keys}`, "DIGEST out"])
    ),
  ],
  "score formats": SCORES.split(" ").flatMap((
    score,
  ) => [`ZADD z ${score} m`, "ZSCORE z m", "ZSCAN z 0"]),
  "AGGREGATE COUNT": lines(`
    ZADD a 5 x 7 y; SADD b y z; ZUNION 2 a b AGGREGATE COUNT WITHSCORES
    ZINTER 2 a b WEIGHTS 2 3 AGGREGATE COUNT WITHSCORES`),
  "deleting stream entries": [
    ...SIX_ENTRIES,
    ...lines(`
      XGROUP CREATE s g 0; XGROUP CREATE s h 0; XREADGROUP GROUP g a COUNT 5 STREAMS s >
      XREADGROUP GROUP h a COUNT 4 STREAMS s >; XACKDEL s g ACKED IDS 3 1 2 9; XACKDEL s h ACKED IDS 1 2
      XDELEX s ACKED IDS 2 1 6; XDELEX s DELREF IDS 2 3 3; XPENDING s g; XPENDING s h; XACK s g 4; XACK s h 4
      XTRIM s MAXLEN 0 ACKED; XRANGE s - +; XADD s DELREF MAXLEN 2 7 f v; XPENDING s g; XPENDING s h
      XREAD STREAMS s +; XINFO GROUPS s`),
  ],
  "releasing stream entries": [
    ...SIX_ENTRIES,
    ...lines(`
      XGROUP CREATE s g 0; XREADGROUP GROUP g a COUNT 3 STREAMS s >; XNACK s g SILENT IDS 1 1
      XNACK s g FATAL IDS 1 2; XNACK s g FAIL IDS 3 3 4 9 RETRYCOUNT 7; XNACK s g FAIL IDS 1 4 FORCE
      XPENDING s g - + 10; XPENDING s g; XCLAIM s g b 900000 1 JUSTID; XAUTOCLAIM s g c 900000 0; XPENDING s g
      XREADGROUP GROUP g d COUNT 1 CLAIM 900000 STREAMS s >; XREADGROUP GROUP g d CLAIM -1 STREAMS s >`),
  ],
  "idempotent producers": lines(`
    XADD s 4102444800000 f v; XADD s IDMP p 1 * f a; XADD s IDMP p 1 * f b; XADD s IDMP q 1 * f c
    XADD s IDMPAUTO p * a 1 b 2; XADD s IDMPAUTO p * b 2 a 1; XADD s IDMP p 2 5 f v; XINFO STREAM s
    XCFGSET s IDMP-MAXSIZE 2; XADD s IDMP p 1 * f d; XADD s IDMP p 2 * f e; XADD s IDMP p 3 * f f
    XADD s IDMP p 2 * f g; XADD s IDMP p 1 * f h; XIDMPRECORD s r 1 4102444800000-1
    XIDMPRECORD s r 1 4102444800000-2; XADD s IDMP r 1 * f i; COPY s t; XADD t IDMP p 3 * f j; XINFO STREAM s`),
  "lag after deletions": ["XTRIM s MAXLEN 2", "XDEL s 2"].flatMap((removal) => [
    "DEL s",
    ...SIX_ENTRIES,
    ...lines(`
      XGROUP CREATE s g 0; XREADGROUP GROUP g a COUNT 1 STREAMS s >; ${removal}; XINFO GROUPS s
      XREADGROUP GROUP g a STREAMS s >; XINFO GROUPS s`),
  ]),
  "client filters and WAITAOF": lines(`
    ACL SETUSER idle; CLIENT KILL USER idle; ACL DELUSER idle; CLIENT KILL USER idle; CLIENT KILL MAXAGE 100000
    CLIENT KILL TYPE SLAVE; CLIENT KILL TYPE Master; CLIENT KILL TYPE wrong
    CLIENT KILL MAXAGE 0; CLIENT KILL SKIPME maybe; WAITAOF 2 0 0; WAITAOF 0 -1 0; WAITAOF 0 0 -1`),
};

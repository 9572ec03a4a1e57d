// Random, mostly valid commands for search indexes, JSON documents and leases.
import fc from "../seeded_fast_check.ts";

type Words = fc.Arbitrary<(string | Uint8Array)[]>;
type Part = string | Uint8Array | fc.Arbitrary<string | Uint8Array>;

const words = (...parts: Part[]): Words =>
  fc.tuple(
    ...parts.map((part) =>
      typeof part === "string" || part instanceof Uint8Array ? fc.constant(part) : part
    ),
  );
const join = (...parts: Words[]): Words => fc.tuple(...parts).map((each) => each.flat());
const some = (part: Words, maxLength = 3): Words =>
  fc.array(part, { maxLength }).map((parts) => parts.flat());
/** Picks one of the space-separated words. */
const one = (text: string): fc.Arbitrary<string> => fc.constantFrom(...text.split(" "));

/** Usually picks the first alternative, so that most commands pass argument validation. */
const mostly = <Value>(usual: fc.Arbitrary<Value>, odd: fc.Arbitrary<Value>): fc.Arbitrary<Value> =>
  fc.oneof({ weight: 12, arbitrary: usual }, { weight: 1, arbitrary: odd });

const index = mostly(one("i"), one("j alias"));
// Few keys of each type, so that most commands find theirs.
const hash = mostly(one("a a2 a3 a4"), one("doc:1 s1"));
const json = mostly(one("doc:1 doc:2"), one("a s1")), plain = mostly(one("s1 s2"), one("a doc:1"));
const field = mostly(one("t g n v"), one("w missing"));
const count = mostly(one("0 1 2 3 10"), one("-1 x 1000000 99999999999"));
const whole = mostly(one("0 1 5 100"), one("-3 2.5 x 99999999999999999999"));
const number = mostly(one("0 1 2.5 -3 1700000000"), one("1e300 inf nan x"));
const vector = fc.oneof(
  { weight: 5, arbitrary: fc.float32Array({ minLength: 2, maxLength: 2 }) },
  { weight: 1, arbitrary: fc.float32Array({ maxLength: 4 }) },
).map((numbers) => new Uint8Array(numbers.slice().buffer));
const text = one("red green,blue RED ,, a|b né 1 2.5 the red\\ fox {} *").map((each) =>
  each.replaceAll(",,", ", ,")
);

const schema = fc.oneof(
  words(field, one("TEXT NUMERIC TAG")),
  words("t", "TEXT", "WEIGHT", number),
  words("g", "TAG", "SEPARATOR", mostly(one(", ; |"), one("ab"))),
  words("n", "AS", field, "NUMERIC", one("SORTABLE UNF NOINDEX")),
  words(
    one("v v w"),
    "VECTOR",
    one("FLAT HNSW"),
    "6",
    "TYPE",
    one("FLOAT32 FLOAT32 FLOAT64 FLOAT16 BFLOAT16"),
    "DIM",
    one("2 2 2 1 3 0 99999999"),
    "DISTANCE_METRIC",
    one("COSINE L2 IP"),
  ),
);

const queryPart = fc.oneof(
  mostly(
    one("* red -red ~blue re* *ed *e* %rad% %%fox%% \"red|fox\" 'x' $k"),
    one('( ) | => { } [ ] @ : \\ - " %'),
  ),
  mostly(
    one("@t:red @t|t:(a|b) @g:{red|bl*} @g:{$k} @g:({a}|{b}) ismissing(@g)"),
    one("@missing:x"),
  ),
  fc.tuple(number, number).map(([from, to]) => `@n:[${from} (${to}]`),
  number.map((radius) => `@v:[VECTOR_RANGE ${radius} $v]=>{$YIELD_DISTANCE_AS: d}`),
);
const filter = fc.array(queryPart, { minLength: 1, maxLength: 4 }).map((parts) => parts.join(" "));
const query = fc.oneof(
  filter,
  fc.tuple(filter, count, field).map(([before, k, name]) =>
    `(${before})=>[KNN ${k} @${name} $v AS d]`
  ),
  fc.tuple(one("* @g:{red}"), one("1 3 $k")).map(([before, k]) => `${before}=>[KNN ${k} @v $v]`),
);

const value = fc.oneof(one("1 -2 .5 'a' \"%s\" NULL @t @n @g @d @missing @c"), number);
const called = one(
  "abs ceil exp floor log log2 sqrt lower upper strlen startswith contains substr format split to_number to_str " +
    "exists case timefmt minute hour day month dayofweek dayofmonth dayofyear monthofyear year nothing",
);
const expression = fc.letrec<{ term: string }>((tie) => ({
  term: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    value,
    fc.tuple(called, fc.array(tie("term"), { maxLength: 3 }))
      .map(([name, terms]) => `${name}(${terms.join(",")})`),
    fc.tuple(tie("term"), one("+ - * / % ^ == != < >= && || !"), tie("term"))
      .map((parts) => `(${parts.join(" ")})`),
  ),
})).term;
const named = field.map((name) => `@${name}`);
const step = fc.oneof(
  words("LOAD", "*"),
  words("LOAD", "3", named, "AS", field),
  words("APPLY", expression, "AS", one("c t n")),
  words("FILTER", expression),
  words("LIMIT", count, count),
  words("SORTBY", "2", named, one("ASC DESC"), "MAX", count),
  join(
    words("GROUPBY", "1", named),
    some(fc.oneof(
      words("REDUCE", one("COUNT SUM"), one("0 1"), "AS", "c"),
      words(
        "REDUCE",
        one("SUM MIN MAX AVG STDDEV TOLIST COUNT_DISTINCT FIRST_VALUE"),
        "1",
        named,
      ),
      words("REDUCE", one("QUANTILE RANDOM_SAMPLE"), "2", named, number),
      words("REDUCE", "FIRST_VALUE", "4", named, "BY", named, one("ASC DESC")),
    )),
  ),
);
const parameters = words("PARAMS", "4", "v", vector, "k", one("1 2 red x"));

const document = fc.oneof(
  fc.json({ maxDepth: 4 }),
  one('{ [1,] {"a":1,"a":2} "\\ud800" 1e999 tru [[[[]]]] "\\x"').map(String),
  fc.integer({ min: 100, max: 200 }).map((depth) => "[".repeat(depth) + "]".repeat(depth)),
);
const path = mostly(one("$ ."), one("$.a $[0] $..a .a x"));

/** An index of all fields. */
const create = words(
  ..."FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC"
    .split(" "),
  one("COSINE L2 IP"),
);

/** Commands on search indexes and their hashes, JSON documents and leases. */
export const extensionCommand: Words = fc.oneof(
  { weight: 3, arbitrary: create },
  {
    weight: 1,
    arbitrary: join(
      words("FT.CREATE", index),
      some(words("PREFIX", "1", one("a doc:")), 1),
      words("SCHEMA"),
      fc.array(schema, { minLength: 1, maxLength: 4 }).map((fields) => fields.flat()),
    ),
  },
  { weight: 1, arbitrary: join(words("FT.ALTER", index, "SCHEMA", "ADD"), schema) },
  { weight: 1, arbitrary: words("FT.DROPINDEX", index) },
  { weight: 1, arbitrary: words(one("FT.ALIASADD FT.ALIASUPDATE FT.ALIASDEL"), "alias", index) },
  { weight: 2, arbitrary: words("FT.TAGVALS", index, field) },
  { weight: 2, arbitrary: words("FT.INFO", index) },
  {
    weight: 6,
    arbitrary: join(words("HSET", hash, "t", text, "g", text, "n", number, "v", vector)),
  },
  { weight: 2, arbitrary: words("HSET", hash, field, fc.oneof(text, vector)) },
  { weight: 1, arbitrary: words("HDEL", hash, field) },
  {
    weight: 8,
    arbitrary: join(
      words("FT.SEARCH", index, query),
      parameters,
      some(fc.oneof(
        words(one("NOCONTENT WITHSCORES VERBATIM")),
        words("LIMIT", count, count),
        words("SORTBY", field, one("ASC DESC")),
        words("RETURN", "2", field, one("d __v_score")),
        words("DIALECT", one("2 3")),
      )),
    ),
  },
  { weight: 4, arbitrary: join(words("FT.AGGREGATE", index, query), parameters, some(step, 5)) },
  { weight: 8, arbitrary: join(words("FT.AGGREGATE", index, "*"), some(step, 5)) },
  {
    weight: 3,
    arbitrary: join(words("JSON.SET", json, path, document), some(words(one("NX XX")), 1)),
  },
  { weight: 2, arbitrary: words(one("JSON.GET JSON.DEL JSON.FORGET"), json, path) },
  { weight: 1, arbitrary: words("JSON.MGET", json, json, path) },
  {
    weight: 3,
    arbitrary: join(
      words("GETLEASE", plain),
      some(fc.oneof(words("LEASE", whole), words("WAIT", one("0 1 5")), words("TIED"))),
    ),
  },
  { weight: 2, arbitrary: words("LEASE", plain, whole, whole) },
  {
    weight: 3,
    arbitrary: join(
      words("SET", plain, text),
      some(words(one("SOFTEX SOFTPX EX LEASE"), whole), 2),
    ),
  },
  {
    weight: 1,
    arbitrary: words("VECGET", "FP32", "2", "PREFIX", one("a doc:"), "IDS", fc.oneof(vector, text)),
  },
  {
    weight: 2,
    arbitrary: join(
      fc.oneof(
        words("HMATRIX", "2", hash, hash, one("FP32 FP64"), one("TEXT FEAST")),
        words("HROWS", "2", hash, hash),
      ),
      words("FIELDS", mostly(one("2"), count), field, field),
    ),
  },
  {
    weight: 3,
    arbitrary: join(
      words("HSETROWS", "2", hash, hash),
      some(fc.oneof(words("REPLACE"), words("EX", whole)), 1),
      words("FIELDS", "1", field, mostly(one("FP32"), one("FP64 INT64 BYTES")), vector),
    ),
  },
  { weight: 1, arbitrary: words("DELPREFIX", one("doc: s x")) },
);

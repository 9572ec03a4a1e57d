// The query language and the options of FT.SEARCH: what they match, and what their errors say.
import assert from "node:assert/strict";
import { loadLanguage } from "../../../src/search/text/word_forms.ts";
import { IndexedStore, vectorField } from "../../support/engine/indexed_store.ts";

const SCHEMA =
  "t TAG exact AS meta.x TAG SEPARATOR ; CASESENSITIVE INDEXEMPTY n NUMERIC g GEO text TEXT " +
  `other TEXT NOSTEM PHONETIC dm:en hidden TAG NOINDEX ${vectorField(2, "L2")}`;
const PARAMETERS = "PARAMS 8 k 7 word Thought tag a*b short 1234567";
const ORIGIN = new Float32Array(2);
const indexed = new IndexedStore(SCHEMA);

/** A query may be followed by ` # ` and options. */
function check(
  fields: Record<string, string | Float32Array>,
  hits: string[],
  misses: string[],
  on = indexed,
): void {
  on.put("k", fields);
  for (const text of [...hits, ...misses]) {
    const [query, options = ""] = text.split(" # ");
    assert.equal(
      on.find(query, ORIGIN, `${PARAMETERS} ${options}`).length,
      hits.includes(text) ? 1 : 0,
      text,
    );
  }
}

Deno.test("tags, numbers and positions filter documents", () => {
  check({ t: "Red, Light Blue", exact: "A;b,c;", n: "10", g: "13.4,52.5", hidden: "x" }, [
    ...[
      "*",
      "@t:{red}",
      "@t:{ green | light blue }",
      '@t:{"light blue"}',
      "@t:{light\\ bl*}",
      "@t:{*blue}",
    ],
    ...["@t:({green}|{red})", "@meta.x:{A}", "@meta\\.x:{b,c}", '@meta.x:{""}', "@t:{w'l?ght*e'}"],
    ...[
      "@n:[10]",
      "@n:[-inf (10.5]",
      "@n:[1e1 $k] | @t:{red}",
      "-@n:[11 20] @t:{red}",
      "* @n:[10 10]",
    ],
    ...["@n==10", "@n != 9", "@n>=10", "@n>-$k", "@n<11", "(@t:{green} @n:[10 10]) | (@t:{red})"],
    ...[
      "@t:{green} @n:[0 1] | @t:{red}",
      "@g:[13.41 52.5 1 km]",
      "* # FILTER n 5 10",
      "* # INKEYS 2 j k",
    ],
    "* # GEOFILTER g 13.41 52.5 700 m",
  ], [
    ...[
      "@t:{re}",
      "@meta.x:{a}",
      "@n:[(10 20]",
      "-*",
      "@t:{red} @n:[0 9]",
      "@t:{$tag}",
      "@n>10",
      "@n!=10",
    ],
    ...["@g:[13.41 52.5 600 m]", "@hidden:{x}", "* # FILTER n 5 (10", "* # INKEYS 1 j"],
    "@t:{green} @n:[0 1] | @t:{red} # DIALECT 1",
  ]);
  check(
    { t: "A*B" },
    ["@t:{$tag}", "-@n:[-inf +inf]", "ismissing(@n)"],
    ["@n:[-inf +inf]", "ismissing(@t)"],
  );
  check({ t: "axb" }, [], ["@t:{$tag}"]);
});

Deno.test("words match by stem, in any order unless they are quoted", () => {
  check({ text: "The Engineer's train of thought, in Köln", t: "red", other: "John runs" }, [
    ...[
      "train engineer",
      "@text:(thought train) @t:{red}",
      "@text:train @t:{red}",
      "köln",
      "the train",
    ],
    ...[
      '@text:"the engineer s train"',
      "train AND @t:{red}",
      "@text:(plane | train)",
      "@text:eng*",
      "*ought",
    ],
    ...[
      "*hou*",
      "%enginer%",
      "%%enginr%%",
      "@text:$word",
      "train-of-thought",
      "-plane",
      "~plane",
      "w'tr?i*'",
    ],
    ...[
      "@text:(train=>{$weight: 2} | plane)",
      "ismissing(@n) train",
      "thoughts",
      "engineering",
      "jon",
    ],
    ...[
      "@text:train john",
      "@text|other:john",
      "john # INFIELDS 1 other",
      "engineer train # SLOP 1 INORDER",
    ],
    ...[
      "(thought train)=>{$slop: 0}",
      "jon=>{$phonetic: true} # VERBATIM",
      "thoughts # EXPANDER SBSTEM",
    ],
  ], [
    ...[
      "plane",
      "train plane",
      '"thought train"',
      "the",
      "@text:(the | of)",
      "*eng",
      "%engine%",
      "-train",
    ],
    ...[
      "train -thought",
      "ismissing(@text)",
      "thoughts # VERBATIM",
      '"thoughts"',
      "@other:running",
    ],
    ...[
      "@text:train john # DIALECT 1",
      "john # INFIELDS 1 text",
      "engineer train # SLOP 0",
      '"köln john"',
    ],
    ...["train engineer # INORDER", "(thought train)=>{$inorder: true}", "jon=>{$phonetic: false}"],
    ...["the train # NOSTOPWORDS", "jon # EXPANDER SBSTEM"],
  ]);
});

Deno.test("dialect 1 extends fields and signs as RediSearch's grammar does", () => {
  const inFirst = (texts: string[]) => texts.map((text) => `${text} # DIALECT 1`);
  const hits = [
    ...["@text:x|red", "@text:x|@t:{a}", "@text:x|red @other:john", "(@text:x)|john"],
    ...[
      "-red x",
      "-red @t:{b}",
      "-(red) (x)",
      "~red x",
      "~red -fox",
      '~red "x"',
      "-x|y",
      "x|-red y",
    ],
    ...["@text:red jo*", "@text:red of john", "@text:red fox 7", "@text:red ismissing(@n) john"],
    `${"@text:x|".repeat(200)}red`,
  ];
  const misses = [
    ...["@text:x|john", "@text:(x)|john", "@text:x|@other:john", "x|@text:y|john", "-red|fox"],
    ...["-x|red", "-red -x", '-red "x"', "-red ~x", "@text:red, john", "@text:red ! john"],
    ...["@text:red 7", "x fo*|red", "x of y|red"],
  ];
  check({ text: "red fox", other: "john 7", t: "a" }, inFirst(hits), inFirst(misses));
  check({ text: "red big fox runs" }, [], ["red fox of runs # SLOP 0 DIALECT 1"]);
});

Deno.test("punctuation between filters is skipped", () => {
  const hits = [
    ...["@text:(Java, | please!)", "Java, please,", ", java", "<java> = please", "'java", "java\\"],
    ...["java $ @ please", "java @#$!", "%jav,%", "*,", "@text:,java", "-,rust", "@t:{a},, @n>0,"],
    ...["java,=>{$weight: 2,},", "java, =>[KNN 1 @v $v]"],
  ];
  const misses = [",", "<=", "rust,", "@t:{a,}", "java, -please,"];
  const inBoth = (texts: string[]) => texts.flatMap((text) => [text, `${text} # DIALECT 1`]);
  check({ text: "Java please", t: "a", n: "1", v: ORIGIN }, inBoth(hits), inBoth(misses));
  check({ "#x": "a" }, ["@#x:{a}"], ["@#x:{b}"], new IndexedStore("#x TAG"));
  for (const text of ["@n:[1 <2]", "@n=1", "@t>1", "@t:,{a}", "@ t:{a}", "*=>[KNN, 1 @v $v]"]) {
    assert.throws(() => indexed.find(text, ORIGIN), /Syntax error/, text);
  }
});

Deno.test("a backslash joins words, in documents and in queries", () => {
  check(
    { text: "notes\\.u1\\.private" },
    ["notes\\.u1\\.private", '"notes\\.u1\\.private"', "notes\\.u1*", "*u1\\.private"],
    ["notes\\.u1", "notes", "private", "notes\\.u2*"],
  );
});

Deno.test("the options of FT.CREATE change how text is indexed", async () => {
  await loadLanguage("german");
  const on = (options: string) => new IndexedStore("text TEXT", { options });
  check({ text: "die Kinder" }, ["Kindern"], ["Kindern # LANGUAGE english"], on("LANGUAGE german"));
  check({ text: "我喜欢编程" }, ["编程"], ["喜"], on("LANGUAGE chinese"));
  check({ text: "the cat" }, ["the"], ["cat"], on("STOPWORDS 1 cat"));
  assert.throws(() => on("NOOFFSETS").find('"red fox"'), /NOOFFSETS/);
  assert.throws(() => on("NOFIELDS").find("@text:fox"), /NOFIELDS/);
  const scores = ["", "NOFREQS", "SCORE 0.5"].map((options) => {
    const store = on(options);
    store.put("k", { text: "fox fox" });
    return store.search("fox", "", "SCORER BM25").hits[0].score.toFixed(3);
  });
  assert.deepEqual(scores, ["0.526", "0.357", "0.263"]);
});

Deno.test("an index of the first release does not stem, and searches NOINDEX fields", () => {
  const legacy = new IndexedStore("text TEXT hidden TAG NOINDEX", { isLegacy: true });
  check(
    { text: "it’s running", hidden: "x" },
    ["running", "it’s", "@hidden:{x}"],
    ["runs"],
    legacy,
  );
  assert.throws(() => legacy.find('@hidden:{""}'), /INDEXEMPTY/);
});

Deno.test("vector clauses combine with other filters", () => {
  check({ v: Float32Array.of(1, 0), t: "a" }, [
    ...[
      "*=>[KNN 3 @v $v]",
      "* => [knn $k @v $v EF_RUNTIME 9 AS d] # SORTBY d",
      "@v:[VECTOR_RANGE 1 $v]",
    ],
    "(@t:{a})=>[KNN 1 @v $v]=>{$YIELD_DISTANCE_AS: d; $EF_RUNTIME: 5} # SORTBY d",
    "@v:[VECTOR_RANGE 1 $v]=>{$yield_distance_as: a} AND @v:[VECTOR_RANGE 2 $v] # SORTBY a",
    ...["@v:[VECTOR_RANGE 0.5 $v] | @t:{a}", "-@v:[VECTOR_RANGE 0.5 $v]"],
  ], [
    "*=>[KNN 0 @v $v]",
    "@t:{b}=>[KNN 1 @v $v]",
    "@v:[VECTOR_RANGE 0.99 $v]",
    "-@v:[VECTOR_RANGE 1 $v]",
  ]);
});

Deno.test("long texts and numbers are indexed in full", () => {
  check({ n: `${"1".repeat(300_000)}x` }, [], ["*"]);
  check({ text: `${"𝒳".repeat(100_000)} last` }, ["last", "𝒳".repeat(100_000)], ["𝒳"]);
});

Deno.test("an invalid query is rejected with its cause", () => {
  const errors: Readonly<Record<string, RegExp>> = {
    "@text:": /Syntax error at offset 6/,
    "@text|n:hello": /Expected a TEXT field, but 'n' is NUMERIC/,
    '"hello': /Syntax error at offset 0/,
    "%hello": /Syntax error at offset 6/,
    "ismissing(@none)": /Unknown field 'none'/,
    "@none:{a}": /Unknown field 'none'/,
    "@t:{a": /Syntax error at offset 5/,
    "@t:{}": /Syntax error at offset 4 near \}/,
    '@t:{"a}': /quotation mark/,
    '@t:{""}': /Use `INDEXEMPTY`/,
    "@n:[a b]": /at offset 4: expected a number/,
    "@g:[1 2 3 parsec]": /Invalid GeoFilter unit/,
    "(@t:{a}": /Syntax error at offset 7/,
    "@t:{a})": /Syntax error at offset 6 near \)/,
    "fox=>{$colour: red}": /Invalid attribute colour/,
    "*=>[KNN -1 @v $v]": /K value: expected an integer/,
    "*=>[KNN 1 @t $v]": /Expected a VECTOR field/,
    "*=>[KNN 1 @v $w]": /No such parameter `w`/,
    "*=>[KNN 1 @v $v EF_RUNTIME x]": /EF_RUNTIME value: expected a positive integer/,
    "*=>[KNN 1 @v $short]": /blob size \(7\) does not match index's expected size \(8\)/,
    ["(".repeat(200)]: /nested more than 100 levels/,
    ["-".repeat(100_000)]: /nested more than 100 levels/,
    [`@t:${"(".repeat(100_000)}`]: /nested more than 100 levels/,
    ["w ".repeat(10_001)]: /more than 10000 terms/,
    [`@t:{${"a|".repeat(200_000)}a}`]: /more than 200000 tags/,
    ["w".repeat(5_000_000)]: /longer than 4000000 characters/,
  };
  for (const [text, error] of Object.entries(errors)) {
    assert.throws(() => indexed.find(text, ORIGIN, PARAMETERS), error, text.slice(0, 50));
  }
});

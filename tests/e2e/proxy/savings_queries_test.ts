// The forms of logs that `bench:savings --queries` reads.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { queryTrace } from "../../../bench/savings/query_trace.ts";

/** Each form has a header and a line, in which # is the second and @ is the query. */
const FORMS: readonly (readonly [string, string, string?])[] = [
  ["", "2026-03-01 10:00:0#,@"],
  ["", '"2026-03-01 10:00:0#","@"'],
  ["", '"2026-03-01 10:00:0#,123", "@"'],
  ["", "2026-03-01 10:00:0#;@"],
  ["", "2026-03-01 10:00:0#,123\t@"],
  ["", "2026-03-01 10:00:0#,123,@"],
  ["", "2026-03-01 10:00:0#,123 - @"],
  ["", "[2026-03-01T10:00:0#+01] @"],
  ["", "@;2026/03/01 10:00:0# UTC"],
  ["", "177235920#\t@"],
  ["", "user#\t2026-03-01T10:00:0#Z\t@", "3"],
  ["", '{"id":#,"ts":177235920#000,"query":"@"}'],
  ["", '{"ts":177235920#,"user":null,"tags":[#],"params":{"page":#,"q":"@"}}', "params.q"],
  ["Searches\n\nUser;Search term;Time\n", "user#;@;2026-03-01 10:00:0#,5"],
  ["Zeit;Suche\n", "2026-03-01 10:00:0#;@"],
  ["Zeit;Suche\n", "13.03.2026 10:00:0#,5;@", "2"],
  ["", "1.3.2026 10:00:0#,123 @"],
  ["", "177235920#,5;@"],
  ["time;query\n", "177235920#,5;@"],
  ["time,user,words\n", "2026-03-01 10:00:0#,user#,@", "words"],
  ["time,status,query\n", "2026-03-01 10:00:0#,200,@"],
];

function queriesOf(log: string, column?: string): string[] {
  return queryTrace(Buffer.from(log), column).flatMap(({ inputs }) => inputs);
}

Deno.test("queryTrace() separates times from queries", () => {
  const queries = ["red fox", "owl", "red fox"];
  for (const [header, line, column] of FORMS) {
    const lines = queries.map((query, i) => line.replaceAll("#", `${i}`).replace("@", query));
    const trace = queryTrace(Buffer.from(`${header}${lines.join("\r\n")}\r\n`), column);
    assert.deepEqual(
      trace.map(({ atMs, inputs }) => [atMs - trace[0].atMs, ...inputs]),
      queries.map((query, i) => [1000 * i, query]),
      line,
    );
  }
});

Deno.test("queryTrace() keeps the order of a log whose times have no date", () => {
  for (const suffix of [",", ",5;", ",123 ", ",123,", ".5\t"]) {
    assert.deepEqual(
      queriesOf(`23:59:59${suffix}owl\n00:00:01${suffix}fox`),
      ["owl", "fox"],
      suffix,
    );
  }
  const dated = "time,date,query\n09:00:00,2026-03-02,owl\n10:00:00,2026-03-01,fox";
  assert.deepEqual(queriesOf(dated), ["fox", "owl"]);
});

Deno.test("queryTrace() keeps the punctuation and digits of queries", () => {
  const queries = ["404 error", '"a phrase"', "text, image; sound", '"open', "2026-03-01 news"];
  for (const prefix of ["", "2026-03-01 10:00:00,", "2026-03-01\t"]) {
    assert.deepEqual(queriesOf(queries.map((query) => prefix + query).join("\n")), queries);
  }
  assert.deepEqual(queriesOf('2026-03-01,"a, ""b""\nc"\n2026-03-01,d'), ['a, "b"\nc', "d"]);
  assert.deepEqual(queriesOf('query\n"a, b"\nc'), ["a, b", "c"]);
  assert.deepEqual(queriesOf("time,query\n2026-03-01,a, b\n2026-03-01,c"), ["a, b", "c"]);
});

Deno.test("queryTrace() does not guess a column or the order of day and month", () => {
  assert.throws(() => queriesOf("2026-03-01,ann,owl"), /--column: 2 for "ann", 3 for "owl"/);
  assert.throws(() => queriesOf("time,query\n2026-03-01,owl", "other"), /--column: 2 for "query"/);
  assert.deepEqual(queriesOf("time,user,query\n2026-03-01,ann,"), []);
  assert.throws(() => queriesOf("owl", "2"), /--column needs rows/);
  assert.throws(() => queriesOf("01/02/2026 10:00;owl"), /01\/02\/2026 10:00 is not a time/);
  assert.throws(() => queriesOf('{"query":"owl"}\n{"que'), /line 2 is not JSON/);
  assert.throws(() => queriesOf("time,id,query\n2026-03-01,1,a\n2026-03-01,2"), /line 3/);
});

Deno.test("queryTrace() reads the usual encodings and line ends, and names a wrong time", () => {
  for (
    const file of [
      Buffer.from("\ufeffé\r\n\r\nb"),
      Buffer.from("\ufeffé\nb\n", "utf16le"),
      Buffer.from("é\rb", "latin1"),
    ]
  ) {
    assert.deepEqual(queryTrace(file).flatMap(({ inputs }) => inputs), ["é", "b"]);
  }
  assert.throws(() => queryTrace(Buffer.from("2022-13-45\ta")), /2022-13-45 is not a time/);
});

Deno.test("queryTrace() reads a JSON array of objects or of strings", () => {
  for (const items of [["owl", "a, b"], [{ id: 1, query: "owl" }, { id: 2, query: "a, b" }]]) {
    assert.deepEqual(queriesOf(JSON.stringify(items, null, 2)), ["owl", "a, b"]);
  }
  assert.throws(() => queriesOf('["owl", "a'), /Cannot read the queries: .*JSON/);
});

// The forms of logs that `bench:savings --queries` reads.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { queryTrace } from "../../../bench/savings/query_trace.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const EARLY = "2026-03-01T10:00:00Z";
const LATE = "2026-03-02T10:00:00Z";
/** Each log has the same query twice, the later one first. */
const LOGS: readonly (readonly [name: string, log: string, column?: string])[] = [
  ["a.txt", `${LATE}\towl, grey\n\n${EARLY} owl, grey\n`],
  ["a.csv", `id,time,query\n1,${LATE},"owl, grey"\n\n2,${EARLY}, "owl, grey"\n`],
  ["a.CSV", `Timestamp,words\n${LATE},"owl, grey"\n${EARLY},"owl, grey"`, "words"],
  ["a.tsv", `time\twords\n${LATE}\towl, grey\n${EARLY}\towl, grey\n`, "2"],
  ["a.json", JSON.stringify([LATE, EARLY].map((time) => ({ time, query: "owl, grey" })))],
  [
    "a.jsonl",
    [LATE, EARLY].map((ts) => JSON.stringify({ ts, params: { q: "owl, grey" } })).join("\n"),
    "params.q",
  ],
];

function read(name: string, log: string | Uint8Array, column: string = "query") {
  using folder = new DataDirectory();
  const warnings: string[] = [];
  Deno.writeFileSync(`${folder.path}/${name}`, Buffer.from(log));
  const trace = queryTrace(`${folder.path}/${name}`, column, (text) => warnings.push(text));
  return { trace, warnings };
}

Deno.test("queryTrace() reads each format, also with a BOM and Windows line ends", () => {
  const trace = [EARLY, LATE].map((time) => ({ atMs: Date.parse(time), inputs: ["owl, grey"] }));
  for (const [name, log, column] of LOGS) {
    for (const saved of [log, `\ufeff${log.replaceAll("\n", "\r\n")}`]) {
      assert.deepEqual(read(name, saved, column), { trace, warnings: [] }, saved);
    }
  }
  assert.deepEqual(read("a.json", '["owl", ""]').trace, [{ atMs: 0, inputs: ["owl"] }]);
});

Deno.test("queryTrace() names the cause if it cannot read a log", () => {
  assert.throws(() => read("a.csv", Buffer.from("\ufeffquery\na", "utf16le")), /save it as UTF-8/);
  assert.throws(() => read("a.csv", "time;query\n1;a"), /--column: \["time;query"\]/);
  assert.throws(() => read("a.csv", "id,query\n1,a\n2,a,b"), /on line 3/);
});

Deno.test("queryTrace() warns of ambiguous times, and if no query repeats", () => {
  const { trace, warnings } = read("a.csv", "time,query\n01/02/2026,a\n02/02/2026,a");
  assert.deepEqual(trace.map(({ atMs }) => atMs), [0, 0]);
  assert.match(`${warnings}`, /"01\/02\/2026" is not a time .* 2 rows/);
  assert.match(`${read("a.log", "1,a\n2,a").warnings}`, /no query repeats/);
});

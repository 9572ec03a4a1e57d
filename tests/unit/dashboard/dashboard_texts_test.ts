// The dashboard's formatting, parsing and rates, without a browser.
import assert from "node:assert/strict";
import { FLOAT_TEXT_BYTES_MAX, writeFloatText } from "../../../src/bytes/float_text.ts";
import { latin1 } from "../../../src/bytes/latin1.ts";
import { CommandCatalog } from "../../../src/dashboard/page/command_catalog.js";
import { splitLine } from "../../../src/dashboard/page/command_line.js";
import { QueryRates } from "../../../src/dashboard/page/query_rates.js";
import { parseMessage, resultText } from "../../../src/dashboard/page/reply_texts.js";
import { restartText } from "../../../src/dashboard/page/restart_notice.js";
import { timeMarks } from "../../../src/dashboard/page/time_marks.js";
import {
  argumentText,
  bytesOf,
  formattedJson,
  loggedArgumentText,
  quotedBytes,
} from "../../../src/dashboard/page/value_texts.js";
import { isLikelyFloat32, vectorOf } from "../../../src/dashboard/page/vectors.js";
import { HttpPath } from "../../support/engine/http_path.ts";
import fc from "../../support/seeded_fast_check.ts";

Deno.test("timeMarks() never repeats a label, and omits seconds for whole minutes", () => {
  for (const stepS of [1, 5, 15, 30, 60, 300]) {
    const marks = timeMarks(Array.from({ length: 12 }, (_, i) => 1_800_000_000 + i * stepS));
    assert.equal(new Set(marks).size, 12, `${marks}`);
    assert.equal(marks[0].length, stepS < 60 ? 8 : 5);
  }
});

Deno.test("restartText() does not call keys recovered once some have been evicted", () => {
  const facts = { startedAtMs: 0, hasLog: true, isClusterNode: false };
  const text = (evictedKeys: number): string =>
    restartText(facts, { loadedKeys: 900, evictedKeys, notReadyReason: null });
  assert.match(text(0), /, and recovered 900 keys\./);
  assert.match(text(400), /, and read 900 keys from disk, but has evicted 400 keys since\./);
});

Deno.test("argumentText() escapes binary data, and splitLine() reads it back", () => {
  const cases = [
    ["plain:ä", "plain:ä"],
    ["", '""'],
    ['a "b"\n\0\\', String.raw`"a \"b\"\n\x00\\"`],
    [{ base64: "AP9B" }, String.raw`"\x00\xffA"`],
  ];
  for (const [value, text] of cases) {
    assert.equal(argumentText(value), text);
    assert.deepEqual(splitLine(` set  ${text} 'it\\'s' `), ["set", value, "it's"]);
  }
  assert.deepEqual(splitLine('json.set k $ {"a":1}'), ["json.set", "k", "$", '{"a":1}']);
  assert.deepEqual(splitLine(`k="a\\tb c" l='d e' x""\tf\u3000g`), [
    "k=a\tb c",
    "l=d e",
    "x",
    "f\u3000g",
  ]);
  for (const line of ['get "a', "get 'a", 'get "a"b', 'del a"b c"d', "get a'b"]) {
    assert.equal(splitLine(line), null, line);
  }
});

Deno.test("loggedArgumentText() abbreviates binary data, and keeps text that was cut inside a character", () => {
  const text = (bytes: string) => loggedArgumentText(btoa(`${bytes}... (384 more bytes)`));
  assert.equal(text("\xff".repeat(128)), `"${"\\xff".repeat(12)}"… (binary, 512 bytes)`);
  assert.equal(text("\xc3\xa4\xe2\x82"), '"ä... (384 more bytes)"');
});

Deno.test("resultText() numbers nested replies as redis-cli does, and prints reports as they are", () => {
  const text = (name: string, result: unknown): string =>
    resultText(name, parseMessage(JSON.stringify({ result })).result);
  assert.equal(
    text("eval", ['a":', [1, null], { b: { resp: ",1.5" } }, []]),
    '1) "a\\":"\n2) 1) (integer) 1\n   2) (nil)\n3) 1# "b" => (double) 1.5\n4) (empty array)',
  );
  assert.equal(text("info", "# Server\r\nport:1\r\n"), "# Server\nport:1");
  assert.equal(text("get", "a\nb\x07"), '"a\\nb\\a"');
});

Deno.test("any hash goes through a command line, /v1/command and parseMessage() unchanged", async () => {
  const http = new HttpPath();
  const name = fc.oneof(
    fc.constantFrom("error", "base64", "base64:/w==", "1", "0", '":', "\\").map(bytesOf),
    fc.uint8Array({ maxLength: 4 }),
  ).map((bytes: Uint8Array) => quotedBytes({ base64: bytes.toBase64() }));
  const hash = fc.uniqueArray(fc.tuple(name, name), { minLength: 1, selector: ([field]) => field });
  await fc.assert(fc.asyncProperty(hash, async (pairs) => {
    const lines = ["DEL h", `HSET h ${pairs.flat().join(" ")}`, "MULTI", "HGETALL h", "EXEC"];
    const response = await http.request("/v1/command", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(lines.map(splitLine)),
    });
    const text = await response.text();
    const [map] = parseMessage(text.slice(text.indexOf('{"result":['), -1)).result;
    assert.deepEqual([...map].map((pair) => pair.map(quotedBytes)), pairs);
  }));
});

Deno.test("formattedJson() indents without changing numbers, strings or the order of members", () => {
  assert.equal(
    formattedJson('{"2":12345678901234567890,"1":[1.0,-2e3],"a,\\"":{},"b":[]}'),
    '{\n  "2": 12345678901234567890,\n  "1": [\n    1.0, -2e3\n  ],\n  "a,\\"": {},\n  "b": []\n}',
  );
  for (const text of ["12", "{broken", "text"]) assert.equal(formattedJson(text), null);
});

Deno.test("vectorOf() decodes each element type, and other binary data is not taken for a vector", () => {
  const numbers = [0.5, -2, 0], bytes = (array: ArrayBufferView) => new Uint8Array(array.buffer);
  assert.deepEqual(vectorOf(bytes(Float32Array.of(0.1, -2)), "FLOAT32"), [0.1, -2]);
  assert.deepEqual(vectorOf(bytes(Float64Array.from(numbers)), "FLOAT64"), numbers);
  assert.deepEqual(vectorOf(bytes(Float16Array.from(numbers)), "FLOAT16"), numbers);
  assert.deepEqual(vectorOf(bytes(Uint16Array.of(0x3f00, 0xc000, 0)), "BFLOAT16"), numbers);
  assert.deepEqual(vectorOf(Uint8Array.of(255, 1), "INT8"), [-1, 1]);
  assert.equal(vectorOf(new Uint8Array(5), "FLOAT32"), null);
  assert.ok(isLikelyFloat32(bytes(Float32Array.from(numbers))));
  assert.ok(!isLikelyFloat32(Uint8Array.from({ length: 64 }, (_, i) => i * 37)));
});

Deno.test("vectorOf() gives the shortest decimal that identifies a float", () => {
  const halves = Uint16Array.from({ length: 2 ** 16 }, (_, i) => i);
  const shownHalves: number[] = vectorOf(new Uint8Array(halves.buffer), "FLOAT16")!;
  assert.deepEqual(shownHalves.map(Math.f16round), [...new Float16Array(halves.buffer)]);
  const shownBrains: number[] = vectorOf(new Uint8Array(halves.buffer), "BFLOAT16")!;
  assert.equal(new Set(shownBrains.filter(Number.isFinite)).size, 2 ** 16 - 256 - 1);
  assert.deepEqual([shownHalves[0x2e66], shownBrains[0x3dcd]], [0.1, 0.1]);

  const text = new Uint8Array(FLOAT_TEXT_BYTES_MAX);
  const powers = Array.from({ length: 277 }, (_, i) => 2 ** (i - 149));
  for (
    const value of [
      ...powers,
      ...fc.sample(fc.float({ noNaN: true, noDefaultInfinity: true }), 5000),
    ]
  ) {
    const { buffer } = Float32Array.of(value);
    const [shown] = vectorOf(new Uint8Array(buffer), "FLOAT32")!;
    const length = writeFloatText(new DataView(buffer), 0, 4, text, 0);
    const digitsOf = (number: number): number => number.toExponential().indexOf("e");
    assert.equal(Math.fround(shown), value);
    assert.ok(digitsOf(shown) <= digitsOf(Number(latin1(text.subarray(0, length)))), `${value}`);
  }
});

Deno.test("CommandCatalog has syntax, completions and read-only commands from the server's replies", async () => {
  const response = await new HttpPath().request("/v1/command", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '[["COMMAND","DOCS"],["COMMAND"]]',
  });
  const [docs, infos] = await response.json();
  const catalog = new CommandCatalog(docs.result, infos.result);
  assert.equal(catalog.help("expire k")!.syntax, "EXPIRE key seconds [NX | XX | GT | LT]");
  assert.equal(catalog.help("MSET")!.syntax, "MSET key value [key value ...]");
  const words = (line: string) => catalog.completions(line).map(({ word }) => word);
  assert.deepEqual(words("hgeta"), ["HGETALL"]);
  assert.deepEqual(words("config re"), ["RESETSTAT", "REWRITE"]);
  assert.deepEqual([words("set k"), words("set k v k")], [[], ["KEEPTTL"]]);
  for (const line of ["GET a", "object encoding a", "info", "config get a", "eval_ro x 0"]) {
    assert.ok(catalog.isReadOnly(line.split(" ")), line);
  }
  for (const line of ["config set a b", "eval x 0", "publish a b", "shutdown", "getlease a", "x"]) {
    assert.ok(!catalog.isReadOnly(line.split(" ")), line);
  }
  for (const [name, , flags] of infos.result.flatMap((it: never[][]) => [it, ...it[9]])) {
    if (flags.includes("write")) assert.ok(!catalog.isReadOnly(name.split("|")), name);
  }
});

Deno.test("QueryRates derives rates, and none is negative after a reset", () => {
  const history = new QueryRates();
  const add = (atS: number, count: number) =>
    history.add({
      atMs: atS * 1000,
      indexes: [{ name: "i", database: 0, searches: count, searchTimeUs: count * count }],
    });
  add(1, 2);
  add(3, 6);
  assert.deepEqual(history.indexes.map((it) => [it.queriesPerS, it.recentUs]), [[2, 8]]);
  add(4, 1);
  assert.equal(history.indexes[0].queriesPerS, 0);
});

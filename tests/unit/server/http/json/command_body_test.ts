// suite: long
// JSON command lists are parsed in pieces. The result equals that of a single parse, and other
// clients run between the pieces.
import assert from "node:assert/strict";
import { commandsOf } from "../../../../../src/server/http/json/command_body.ts";
import { CommandBody } from "../../../../../src/server/http/json/json_schemas.ts";
import { listPieces } from "../../../../../src/server/http/json/json_outline.ts";
import { cpuMs } from "../../../../support/cpu_time.ts";
import { randomFrom } from "../../../../support/store/store_access.ts";

function whole(text: string): unknown {
  try {
    const value = JSON.parse(text);
    return Array.isArray(value) ? value : "none";
  } catch {
    return "none";
  }
}

function inPieces(text: string, chars: number): unknown {
  try {
    return [...listPieces(text, chars)].flatMap((piece) => JSON.parse(piece));
  } catch (error) {
    assert.ok(error instanceof SyntaxError, `${error}`);
    return "none";
  }
}

Deno.test("listPieces() splits a JSON array without changing its elements, and rejects other input", () => {
  const random = randomFrom(7), { below } = random;
  const parts = [
    "[",
    "]",
    "{",
    "}",
    ",",
    '"',
    "\\",
    ":",
    "1",
    "a",
    " ",
    '"a,]"',
    '"\\\\"',
    '"\\""',
    "[1,2]",
  ];
  let lists = 0;
  for (let round = 0; round < 30_000; round++) {
    let text = `[["SET","a,]\\\\","\\"[1"],{"b": [2 , {}]}, 3,[],"x"]`;
    if (round % 2 === 0) {
      for (let changes = 1 + below(3); changes > 0; changes--) {
        const at = below(text.length + 1), part = parts[below(parts.length)];
        text = text.slice(0, at) + part + text.slice(at + below(3));
      }
    } else text = Array.from({ length: below(9) }, () => parts[below(parts.length)]).join("");
    const expected = whole(text);
    if (expected !== "none") lists++;
    for (const chars of [1, 5, 1000]) assert.deepEqual(inPieces(text, chars), expected, text);
  }
  assert.ok(lists > 1000, `${lists} lists`);
});

Deno.test("commandsOf() accepts the same input as the schema", async () => {
  const bodies = [
    ["GET", "a"],
    [["GET", "a"], ["SET", "b", 1.5, { base64: "/wA=" }]],
    [],
    [[]],
    ["GET", null],
    ["GET", ["a"]],
    [["GET"], "GET"],
    [["GET"], ["GET", {}]],
    [["GET"], ["GET", { base64: "x" }]],
    ["GET", "\ud800"],
    {},
    "GET",
    null,
  ];
  for (const body of bodies) {
    const text = JSON.stringify(body), taken = await commandsOf(text, () => Promise.resolve());
    assert.equal(typeof taken !== "string", CommandBody.safeParse(body).success, text);
  }
  const failure = await commandsOf('[["GET","a"],["GET",1,null]]', () => Promise.resolve());
  assert.match(`${failure}`, /^1\.2: must be a valid Unicode string, a number/);
});

Deno.test("commandsOf() yields to other clients while it checks a long list", async () => {
  const count = 100_000,
    text = JSON.stringify(
      Array.from({ length: count }, (_, i) => ["SET", `key:${i}`, i]),
    );
  let turns = 0, longestMs = 0, sinceMs = cpuMs();
  const body = await commandsOf(text, () => {
    turns++;
    longestMs = Math.max(longestMs, cpuMs() - sinceMs);
    return Promise.resolve().then(() => void (sinceMs = cpuMs()));
  });
  assert.ok(typeof body !== "string" && body.isList);
  assert.equal(body.commands.length, count);
  assert.deepEqual(body.commands.at(-1), ["SET", `key:${count - 1}`, `${count - 1}`]);
  assert.equal(turns, Math.floor(text.length / 65_536));
  // Some milliseconds; the schema took seconds for all.
  assert.ok(longestMs < 500, `${longestMs} ms of CPU without a turn`);
  const words = JSON.stringify(["DEL", ...Array.from({ length: count }, (_, i) => `key:${i}`)]);
  const one = await commandsOf(words, () => Promise.resolve());
  assert.ok(typeof one !== "string" && !one.isList);
  assert.deepEqual([one.commands.length, one.commands[0].length], [1, count + 1]);
});

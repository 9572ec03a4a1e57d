// Reading replies part by part, whether they arrive whole or byte by byte.
import assert from "node:assert/strict";
import { ReplyReader } from "../../../../src/cli/client/reply_reader.ts";

const LONG = "x".repeat(300_000);
const REPLIES =
  "+OK\r\n-ERR no\r\n:-12\r\n$-1\r\n$0\r\n\r\n$4\r\na\r\nb\r\n*2\r\n$1\r\n0\r\n*0\r\n" +
  `$${LONG.length}\r\n${LONG}\r\n+end\r\n`;
const PARTS = [
  ["+", "OK"],
  ["-", "ERR no"],
  [":", -12],
  ["$", -1],
  ["$", ""],
  ["$", "a\r\nb"],
  ["*", 2],
  ["$", "0"],
  ["*", 0],
  ["$", LONG],
  ["+", "end"],
];

Deno.test("ReplyReader finds each part of a reply, in pieces of any length", async () => {
  const bytes = new TextEncoder().encode(REPLIES);
  for (const pieceBytes of [1, 5, 100_000, bytes.length]) {
    let at = 0;
    const source = {
      read(into: Uint8Array) {
        const piece = bytes.subarray(at, at + Math.min(into.length, pieceBytes));
        into.set(piece);
        at += piece.length;
        return Promise.resolve(piece.length || null);
      },
    };
    const reader = new ReplyReader("it"), found: unknown[] = [];
    for (;;) {
      if (reader.next()) {
        const kind = String.fromCharCode(reader.kind);
        const isNumber = kind === ":" || kind === "*" || kind === "$" && reader.number < 0;
        found.push([kind, isNumber ? reader.number : reader.text()]);
      } else if (!await reader.more(source)) break;
    }
    assert.deepEqual(found, PARTS);
  }
});

// MSETEX, MGETX and DELEX: their replies and their effects.
import assert from "node:assert/strict";
import { EffectLines } from "../../../support/engine/effect_lines.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { linesOf } from "../../../support/clients/reply_lines.ts";

type Steps = readonly (readonly [line: string, reply: string])[];

/** An expected word that starts with `~` is a TTL, which may be up to a fifth lower. */
function check(path: EnginePath, steps: Steps): void {
  for (const [line, reply] of steps) {
    const expected = reply.split(" "), actual = linesOf(path.replies(`${line}\r\n`));
    const shown = actual.join(" ").split(" ").map((word, i) => {
      const most = Number(expected[i]?.slice(1));
      return expected[i]?.startsWith("~") && +word <= most && +word > most * 0.8
        ? expected[i]
        : word;
    });
    assert.equal(shown.join(" "), reply, line);
  }
}

Deno.test("MSETEX sets all keys or none, with the given expiry", () => {
  check(new EnginePath(), [
    ["MSETEX 2 a 1 b 2 EX 100", "1"],
    ["MGET a b", "1 2"],
    ["TTL a", "~100"],
    ["TTL b", "~100"],
    ["MSETEX 2 a 3 c 4 NX", "0"],
    ["MGET a c", "1 nil"],
    ["MSETEX 2 a 3 c 4 XX", "0"],
    ["MGET a c", "1 nil"],
    ["MSETEX 2 a 3 b 4 XX KEEPTTL", "1"],
    ["TTL b", "~100"],
    ["MSETEX 2 a 5 c 6 keepttl", "1"],
    ["TTL a", "~100"],
    ["TTL c", "-1"],
    ["MSETEX 1 a 7", "1"],
    ["TTL a", "-1"],
    ["MSETEX 1 EX 100 EX 100", "1"],
    ["MGET EX", "100"],
    ["MSETEX 2 d 1 e 2 PX 50000 NX", "1"],
    ["TTL e", "~50"],
    ["MSETEX 2 d 1 f 2 EXAT 1", "1"],
    ["EXISTS d f", "0"],
    ["HSET h f 1", "1"],
    ["MSETEX 1 h text", "1"],
    ["GET h", "text"],
    ["MSETEX 0 a 1", "-ERR invalid numkeys value"],
    ["MSETEX x a 1", "-ERR invalid numkeys value"],
    ["MSETEX 2 a 1", "-ERR wrong number of key-value pairs"],
    ["MSETEX 9007199254740991 a 1", "-ERR invalid numkeys value"],
    ["MSETEX 1 a 1 b", "-ERR syntax error"],
    ["MSETEX 1 a 1 NX XX", "-ERR syntax error"],
    ["MSETEX 1 a 1 EX", "-ERR syntax error"],
    ["MSETEX 1 a 1 EX 10 KEEPTTL", "-ERR syntax error"],
    ["MSETEX 1 a 1 KEEPTTL EX 10", "-ERR syntax error"],
    ["MSETEX 1 a 1 EX 10 PX 10", "-ERR syntax error"],
    ["MSETEX 1 a 1 EX 0", "-ERR invalid expire time in 'msetex' command"],
    ["MSETEX 1 a", "-ERR wrong number of arguments for 'msetex' command"],
    ["GET a", "7"],
    ["MULTI", "OK"],
    ["MSETEX 2 m 1 n 2 EX 100", "QUEUED"],
    ["MGETX m n", "QUEUED"],
    ["EXEC", "1 1 ~100000 2 ~100000"],
    ["COMMAND GETKEYS MSETEX 2 a 1 b 2 EX 10", "a b"],
  ]);
});

Deno.test("MSETEX applies the jitter to each key separately", () => {
  const path = new EnginePath(null, ["--ttl-jitter", "50"]);
  const keys = Array.from({ length: 20 }, (_, i) => `k${i}`);
  path.replies(`MSETEX 20 ${keys.map((key) => `${key} v`).join(" ")} PX 1000000\r\n`);
  const ttls = linesOf(path.replies(keys.map((key) => `PTTL ${key}\r\n`).join(""))).map(Number);
  assert.ok(new Set(ttls).size > 10, ttls.join(" "));
  assert.ok(ttls.every((ttl) => ttl >= 500_000 && ttl <= 1_000_000), ttls.join(" "));
});

Deno.test("MSETEX logs one WAL record and DELEX a deletion, but nothing if their condition fails", () => {
  const sink = new EffectLines(), path = new EnginePath(sink);
  const cases: Steps = [
    ["MSETEX 2 a 1 b 2 EX 100", "( put 0:a put 0:b )"],
    ["MSETEX 2 a 1 c 2 NX", ""],
    ["MSETEX 2 a 1 c 2 EXAT 1", "( remove 0:a )"],
    ["DELEX b IFEQ 1", ""],
    ["DELEX b IFEQ 2", "( remove 0:b )"],
    ["INCREX n EX 10", "( put 0:n )"],
    ["INCREX n UBOUND 1", ""],
    ["INCREX n EXAT 1", "( remove 0:n )"],
  ];
  for (const [line, effects] of cases) {
    path.replies(`${line}\r\n`);
    assert.equal(sink.take(), effects, line);
  }
});

Deno.test("MSETEX and MGETX handle values of every length", () => {
  const path = new EnginePath(), lengths = [0, 9_000, 500_000], encoder = new TextEncoder();
  const words = ["MSETEX", "3"];
  lengths.forEach((length, i) => words.push(`k${i}`, `${i}`.repeat(length)));
  words.push("PX", "500000");
  const request = words.map((word) => `$${word.length}\r\n${word}\r\n`).join("");
  assert.equal(path.longReplies(encoder.encode(`*${words.length}\r\n${request}`)), ":1\r\n");
  const replies = linesOf(path.longReplies(encoder.encode("MGETX k0 k1 k2 none\r\n")));
  assert.deepEqual(replies.map((each) => each.length), [0, 6, 9_000, 6, 500_000, 6, 3, 2]);
});

Deno.test("MGETX returns each value with its PTTL, and −2 for a key that is not a string", () => {
  check(new EnginePath(), [
    ["SET a 1", "OK"],
    ["SET b 2 PX 100000", "OK"],
    ["HSET h f 1", "1"],
    ["MGETX b a none h b", "2 ~100000 1 -1 nil -2 nil -2 2 ~100000"],
    ["MGETX", "-ERR wrong number of arguments for 'mgetx' command"],
  ]);
});

Deno.test("DELEX deletes a key only if its condition holds", () => {
  check(new EnginePath(), [
    ["SET a 1", "OK"],
    ["DELEX a IFEQ 2", "0"],
    ["DELEX a IFNE 1", "0"],
    ["DELEX a ifeq 1", "1"],
    ["DELEX a", "0"],
    ["DELEX a IFEQ 1", "0"],
    ["SET a 1", "OK"],
    ["DELEX a IFNE 2", "1"],
    ["HSET h f 1", "1"],
    ["DELEX h IFEQ 1", "-ERR Key should be of string type if conditions are specified"],
    ["DELEX h", "1"],
    ["SET a 1", "OK"],
    ["DELEX a IFEQ", "-ERR wrong number of arguments for 'delex' command"],
    ["DELEX a IFEQ 1 2", "-ERR wrong number of arguments for 'delex' command"],
    ["DELEX a IF 1", "-ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"],
    [`DELEX a IFNE ${"x".repeat(50_000)}`, "1"],
  ]);
});

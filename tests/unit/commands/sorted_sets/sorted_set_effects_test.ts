// The effects of sorted set commands: a new set is logged whole, later changes per member, and the
// removal of the last member as a deletion.
import assert from "node:assert/strict";
import { EffectLines } from "../../../support/engine/effect_lines.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { command } from "../../../support/engine/replayed_path.ts";

const CASES: readonly (readonly [line: string, effects: string])[] = [
  ["ZADD z 1 a 2 b", "( put 0:z )"],
  ["ZADD z 1 a", ""],
  ["ZADD z 3 a 4 c 2 b", "( setScores 0:z 2: a=3 c=4 )"],
  ["ZADD z NX 9 a", ""],
  ["ZADD z GT 1 a 9 b", "( setScores 0:z 1: b=9 )"],
  ["ZADD z x a", ""],
  ["ZINCRBY z 0.5 a", "( setScores 0:z 1: a=3.5 )"],
  ["ZINCRBY z 0 a", ""],
  ["ZREM z nobody", ""],
  ["ZREM z c nobody", "( removeFields 0:z 1: c )"],
  ["ZRANGE z 0 -1", ""],
  ["ZADD z 1 c 2 d 3 e 4 f", "( setScores 0:z 4: c=1 d=2 e=3 f=4 )"],
  ["ZPOPMIN z", "( removeFields 0:z 1: c )"],
  ["ZPOPMAX z", "( removeFields 0:z 1: b )"],
  ["ZMPOP 2 nobody z MIN COUNT 2", "( removeFields 0:z 2: d e )"],
  ["ZREMRANGEBYSCORE z 3.5 3.5", "( removeFields 0:z 1: a )"],
  ["COPY z y", "( put 0:y )"],
  ["ZUNIONSTORE u 2 z y", "( put 0:u )"],
  ["ZINTERSTORE u 2 z nobody", "( remove 0:u )"],
  ["ZRANGESTORE u z 0 -1", "( put 0:u )"],
  ["ZREMRANGEBYRANK z 0 -1", "( remove 0:z )"],
  ["ZPOPMIN y 5", "( remove 0:y )"],
  ["ZREM u f", "( remove 0:u )"],
  ["ZADD z XX 1 a", ""],
  ["ZADD z INCR 1 a", "( put 0:z )"],
];

Deno.test("Engine logs the changed scores of an existing sorted set, and all of a new one", () => {
  const sink = new EffectLines(), path = new EnginePath(sink);
  for (const [line, effects] of CASES) {
    path.replies(`${line}\r\n`);
    assert.equal(sink.take(), effects, line);
  }
});

Deno.test("ZREMRANGE of nearly all members logs the remaining ones, and keeps the key's expiry time", () => {
  const sink = new EffectLines(), path = new EnginePath(sink);
  const members = Array.from({ length: 9_000 }, (_, i) => [i, `member:${i}`]).flat();
  const ranges = [["RANK 2 8997", 8_996], ["SCORE (1 8997", 8_996], ["RANK 0 -5", 8_996]];
  for (const [i, [range, removed]] of ranges.entries()) {
    path.replies(command("DEL", "z") + command("ZADD", "z", ...members));
    path.replies(command("PEXPIREAT", "z", 9999999999999));
    sink.take();
    const [kind, ...ends] = String(range).split(" ");
    assert.equal(path.replies(`ZREMRANGEBY${kind} z ${ends.join(" ")}\r\n`), `:${removed}\r\n`);
    assert.equal(sink.take(), "( put 0:z )");
    const kept = i === 2 ? [8996, 8997, 8998, 8999] : [0, 1, 8998, 8999];
    const reply = path.replies("ZRANGE z 0 -1\r\nPEXPIRETIME z\r\n").split("\r\n");
    assert.deepEqual(
      reply.filter((each) => each.startsWith("member")),
      kept.map((n) => `member:${n}`),
    );
    assert.equal(reply.at(-2), ":9999999999999");
  }
});

Deno.test("ZREMRANGE needs no memory, however few members remain", () => {
  const path = new EnginePath(null, ["--maxmemory", "4mb", "--maxmemory-policy", "noeviction"]);
  const members = Array.from({ length: 9_000 }, (_, i) => [i, `member:${i}`.padEnd(40, "x")]);
  path.replies(command("ZADD", "z", ...members.flat()));
  for (let i = 0, reply = ""; !reply.startsWith("-OOM"); i++) {
    reply = path.replies(command("ZADD", `z${i}`, ...members.slice(0, 1 + i % 100).flat()));
  }
  assert.equal(path.replies(command("ZREMRANGEBYRANK", "z", 1_000, -501)), ":7500\r\n");
  assert.equal(path.replies(command("ZCARD", "z")), ":1500\r\n");
  const [last] = members.slice(-1);
  assert.equal(path.replies(command("ZRANK", "z", last[1])), ":1499\r\n");
});

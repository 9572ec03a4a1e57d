// suite: long
// Stream behaviour that cannot be compared with redis-server: long entries, times, memory and cost.
import assert from "node:assert/strict";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { command } from "../../../support/engine/replayed_path.ts";
import { linesOf } from "../../../support/clients/reply_lines.ts";
import { StoreAccess } from "../../../support/store/store_access.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";
import { START_MS } from "../../../support/stopped_clock.ts";

const encoder = new TextEncoder();

class Streams {
  readonly path: EnginePath;

  constructor() {
    this.path = new EnginePath(null, ["--maxmemory", "16mb", "--maxmemory-policy", "allkeys-lru"]);
  }

  /** Returns the reply's lines, joined and without type prefixes. */
  run(...words: readonly (string | number)[]): string {
    return linesOf(this.path.longReplies(encoder.encode(command(...words)))).join(" ");
  }

  check(): void {
    checkInvariants(new StoreAccess(this.path.memory).store);
  }
}

Deno.test("XADD stores values of any length among other entries, and XTRIM frees them", () => {
  const streams = new Streams(), lengths = [0, 7_980, 8_000, 8_200, 20_000, 700_000, 3];
  const valueOf = (i: number) => String.fromCharCode(97 + i).repeat(lengths[i]);
  lengths.forEach((_, i) => {
    assert.equal(streams.run("XADD", "s", `${i}-1`, "a", "b", "long", valueOf(i)), `${i}-1`);
  });
  streams.check();
  const shown = (i: number) => `${i}-1 a b long ${valueOf(i)}`;
  const all = lengths.map((_, i) => shown(i));
  assert.equal(streams.run("XRANGE", "s", "-", "+"), all.join(" "));
  assert.equal(streams.run("XREVRANGE", "s", "+", "-"), [...all].reverse().join(" "));
  assert.equal(streams.run("XRANGE", "s", 5, 5), shown(5));
  assert.equal(streams.run("XREAD", "COUNT", 2, "STREAMS", "s", 3), `s ${shown(3)} ${shown(4)}`);
  assert.equal(streams.run("XDEL", "s", "5-1"), "1");
  assert.equal(streams.run("XTRIM", "s", "MAXLEN", 2), "4");
  assert.equal(streams.run("XRANGE", "s", "-", "+"), `${shown(4)} ${shown(6)}`);
  assert.ok(Number(streams.run("MEMORY", "USAGE", "s")) < 60_000);
  streams.check();
});

Deno.test("XADD * follows the clock, and continues from an ID that is ahead of it", () => {
  const streams = new Streams();
  const [ms, seq] = streams.run("XADD", "s", "*", "f", "v").split("-").map(Number);
  assert.deepEqual([ms, seq], [START_MS, 0]);
  streams.run("XADD", "s", "99999999999999-18446744073709551615", "f", "v");
  assert.equal(streams.run("XADD", "s", "*", "f", "v"), "100000000000000-0");
  assert.equal(streams.run("XADD", "s", "*", "f", "v"), "100000000000000-1");
});

Deno.test("XPENDING, XCLAIM and XAUTOCLAIM use the time of the last delivery", () => {
  const streams = new Streams(), long = 50_000;
  for (let i = 1; i < 5; i++) streams.run("XADD", "s", `${i}-1`, "f", "v");
  streams.run("XGROUP", "CREATE", "s", "g", 0);
  streams.run("XREADGROUP", "GROUP", "g", "one", "COUNT", 2, "STREAMS", "s", ">");
  streams.run("XREADGROUP", "GROUP", "g", "two", "STREAMS", "s", ">");
  streams.run("XCLAIM", "s", "g", "one", 0, "1-1", "2-1", "IDLE", 100_000, "JUSTID");
  assert.match(
    streams.run("XPENDING", "s", "g", "IDLE", long, "-", "+", 9),
    /^1-1 one 1\d{5} 1 2-1 one 1\d{5} 1$/,
  );
  assert.equal(streams.run("XPENDING", "s", "g", "IDLE", long, "-", "+", 9, "two"), "");
  assert.equal(streams.run("XCLAIM", "s", "g", "two", long, "2-1", "3-1", "JUSTID"), "2-1");
  assert.equal(streams.run("XAUTOCLAIM", "s", "g", "two", long, 0, "JUSTID"), "0-0 1-1");
  assert.equal(streams.run("XPENDING", "s", "g"), "4 1-1 4-1 two 4");
});

Deno.test("a stream is compact, and eviction accounts for its full size", () => {
  const streams = new Streams();
  const add = (key: string) => command("XADD", key, "*", "field", "a value of 20 bytes.");
  for (let i = 0; i < 200; i++) streams.path.longReplies(encoder.encode(add("s").repeat(100)));
  const bytes = Number(streams.run("MEMORY", "USAGE", "s")) / 20_000;
  assert.ok(bytes < 55, `${bytes} bytes for an entry`);
  const long = (key: string) => command("XADD", key, "*", "field", "x".repeat(900));
  for (let i = 0; i < 120; i++) {
    streams.path.longReplies(encoder.encode(long(`t${i % 40}`).repeat(200)));
  }
  assert.ok(Number(streams.run("DBSIZE")) < 41);
  assert.ok(streams.path.engine.store.totals().usedBytes <= 16 * 2 ** 20);
  streams.check();
});

Deno.test("XREAD with BLOCK does not wait within EXEC", () => {
  const streams = new Streams();
  streams.run("XADD", "s", "1-1", "f", "v");
  assert.equal(streams.run("MULTI"), "OK");
  streams.run("XREAD", "BLOCK", 0, "STREAMS", "s", "$");
  assert.equal(streams.run("EXEC"), "nil");
});

Deno.test("XTRIM removes any number of entries at once, and none after them", () => {
  const streams = new Streams(), count = 40_000;
  streams.run("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM");
  let first = 1;
  const add = (ms: number) => command("XADD", "s", `${ms}-1`, "f", "x".repeat(ms * 7 % 90));
  const addAll = (from: number, to: number) => {
    let batch = "";
    for (let ms = from; ms <= to; ms++) batch += add(ms);
    streams.path.replies(batch);
  };
  for (let ms = 1; ms <= count; ms += 500) addAll(ms, ms + 499);
  streams.run("XREADGROUP", "GROUP", "g", "one", "COUNT", 700, "STREAMS", "s", ">");
  for (const removed of [999, 1_000, 1, 12_345, 0, 20_000, 5_655]) {
    first += removed;
    const how = removed % 2 === 0 ? ["MINID", first] : ["MAXLEN", count + 1 - first];
    assert.equal(streams.run("XTRIM", "s", ...how), String(removed));
    assert.equal(streams.run("XLEN", "s"), String(count + 1 - first));
    const next = first > count ? "" : `${first}-1 f ${"x".repeat(first * 7 % 90)}`;
    assert.equal(streams.run("XRANGE", "s", "-", "+", "COUNT", 1).trimEnd(), next.trimEnd());
    streams.check();
  }
  assert.equal(streams.run("XPENDING", "s", "g"), "700 1-1 700-1 one 700");
  addAll(count + 1, count + 500);
  assert.equal(streams.run("XLEN", "s"), "500");
  streams.check();
});

Deno.test("XREAD accepts more streams than would fit on the call stack", () => {
  const streams = new Streams(), count = 200_000;
  streams.run("XADD", "s", "1-1", "a", "b");
  const words = ["XREAD", "STREAMS", "s", ...Array(count).fill("t"), ...Array(count + 1).fill("0")];
  const request = `*${words.length}\r\n${
    words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")
  }`;
  assert.equal(linesOf(streams.path.longReplies(encoder.encode(request))).join(" "), "s 1-1 a b");
});

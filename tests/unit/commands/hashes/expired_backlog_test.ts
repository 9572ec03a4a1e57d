// Commands on a hash that has more expired fields than one write deletes.
import assert from "node:assert/strict";
import { ExpiringHash } from "../../../support/engine/expiring_hash.ts";
import { checkInvariants } from "../../../support/store/store_invariants.ts";

const FIELDS = 4_000;

/** Returns a hash whose numbered fields have expired after these commands ran. */
function expiredAfter(...commands: readonly string[]): ExpiringHash {
  const hash = new ExpiringHash(FIELDS, 10);
  for (const command of commands) hash.run(command);
  hash.path.clock.advance(10);
  return hash;
}

Deno.test("writes treat an expired field as missing before it is deleted", () => {
  const hash = expiredAfter("HSETEX h EX 100 FIELDS 1 stays 1");
  const calls = [
    ["HSET h f0 2 f1 2", ":2"],
    ["HSETNX h f2 2", ":1"],
    ["HINCRBY h f3 5", ":5"],
    ["HINCRBYFLOAT h f4 5", "$1 5"],
    ["HSETEX h FNX KEEPTTL FIELDS 2 f5 2 f6 2", ":1"],
    ["HSETEX h FIELDS 2 f7 2 f8 2 KEEPTTL", ":1"],
    ["HTTL h FIELDS 7 f2 f3 f4 f5 f6 f7 f8", "*7 :-1 :-1 :-1 :-1 :-1 :-1 :-1"],
    ["HDEL h f10", ":0"],
    ["HPERSIST h FIELDS 1 f11", "*1 :-2"],
    ["HEXPIRE h 100 FIELDS 1 f12", "*1 :-2"],
    ["HLEN h", ":10"],
  ];
  for (const [command, reply] of calls) assert.equal(hash.run(command), reply, command);
  assert.ok(hash.store.totals().expiredFields < FIELDS, "the writes deleted every expired field");
  assert.equal(hash.run("COPY h copy"), ":1");
  assert.equal(hash.run("HLEN copy"), ":10");
  hash.sweep();
  assert.equal(checkInvariants(hash.store).fields, 20);
});

Deno.test("a write to a large hash of expired fields starts a new key", () => {
  const hash = expiredAfter("EXPIRE h 100");
  assert.equal(hash.run("HRANDFIELD h -2"), "*0");
  assert.equal(hash.run("HSET h f0 2"), ":1");
  assert.equal(hash.run("TTL h"), ":-1");
  assert.equal(hash.store.totals().expiredFields, FIELDS);
});

Deno.test("HRANDFIELD finds the last unexpired fields, and HDEL deletes the key with them", () => {
  const hash = expiredAfter("HSETEX h EX 100 FIELDS 2 a 1 b 1");
  assert.match(hash.run("HRANDFIELD h"), /^\$1 [ab]$/);
  assert.deepEqual(new Set(hash.run("HRANDFIELD h -60").split(" $1 ")), new Set(["*60", "a", "b"]));
  assert.equal(hash.run("HDEL h a b"), ":2");
  assert.equal(hash.run("EXISTS h"), ":0");
  assert.equal(hash.store.totals().expiredFields, FIELDS);
});

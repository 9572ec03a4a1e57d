// Scans of a large sorted set in which members share both a score and a hash.
import assert from "node:assert/strict";
import { openStore, type StoreAccess } from "../../support/store/store_access.ts";

/** Returns two names with the same 32-bit hash. The first pair takes about 80,000 names to find. */
function collidingNames({ store }: StoreAccess): [string, string] {
  const bytes = new Uint8Array(32), view = new DataView(bytes.buffer), encoder = new TextEncoder();
  const seen = new Map<number, string>();
  for (let i = 0;; i++) {
    const name = `a${i}`, hash = store.hash(view, 0, encoder.encodeInto(name, bytes).written, 0);
    const other = seen.get(hash);
    if (other !== undefined) return [other, name];
    seen.set(hash, name);
  }
}

Deno.test("scan() visits every member although two have the same score and hash", () => {
  const access = openStore({ shardCount: 1 }), { store } = access, [shard] = store.shards;
  const members = [...collidingNames(access), ...Array.from({ length: 300 }, (_, i) => `b${i}`)];
  const set = store.createSortedSet(), key = access.key("set"), decoder = new TextDecoder();
  store.lockWrite(shard);
  assert.ok(set.prepare(shard, key, 8, 1, 0));
  for (const member of members) {
    const { view, start, end } = access.key(member);
    assert.ok(!set.find(view, start, end) && set.add(0));
  }
  set.link(key, 0);
  store.unlockWrite(shard);
  assert.ok(set.isLarge);
  for (const countMin of [1, 10, 1_000]) {
    const visited: string[] = [];
    const visit = () => {
      const start = set.location.word * 4;
      visited.push(decoder.decode(set.bank.u8.slice(start, start + set.location.bytes)));
    };
    let cursor = 0;
    do cursor = set.scan(cursor, countMin, visit); while (cursor !== 0);
    assert.deepEqual(visited.sort(), members.toSorted(), `COUNT ${countMin}`);
  }
});

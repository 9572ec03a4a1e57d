// suite: long
// Edits of a large string copy only the pinned pages that they touch, and no pin sees a change.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { joinPieces } from "../../src/bytes/piecewise_bytes.ts";
import { EntryLoader } from "../../src/persistence/entry_loader.ts";
import { PAGE_BYTES } from "../../src/store/layout.ts";
import { entries, type PinnedBlock } from "../../src/store/store.ts";
import { EffectWriter } from "../../src/wal/encoding/effect_writer.ts";
import { command, ReplayedPath } from "../support/engine/replayed_path.ts";
import { SEED } from "../support/seed.ts";
import { randomFrom, StoreAccess } from "../support/store/store_access.ts";
import { checkInvariants } from "../support/store/store_invariants.ts";
import { EVICT_ANY_KEY } from "../support/eviction_flags.ts";

const MIB = 2 ** 20;

function pin(server: ReplayedPath, from?: number, to?: number): PinnedBlock {
  const { store } = server.path.engine;
  const key = new StoreAccess(server.path.memory).key("k");
  const shard = store.shardOf(key.hash);
  return store.pin(shard, entries.findKey(shard, key), from, to);
}

Deno.test("pins keep their bytes through random edits, and replay restores the string", () => {
  const label = `MAYFLY_TEST_SEED=${SEED}`;
  const random = randomFrom(SEED);
  const server = new ReplayedPath();
  const { store } = server.path.engine;
  const model = Buffer.alloc(16 * MIB);
  const pins: { block: PinnedBlock; bytes: Buffer }[] = [];
  let length = 0;
  const release = (index: number): void => {
    const [{ block, bytes }] = pins.splice(index, 1);
    assert.ok(bytes.equals(joinPieces(block, 0, block.lengthBytes)), label);
    block.release();
  };
  const step = (): void => {
    const text = String(random.below(10)).repeat(1 + random.below(random.below(4) ? 9 : 150_000));
    const at = length === 0 ? MIB / 2 : random.below(length + 70_000);
    const kind = length === 0 ? random.below(2) : random.below(6);
    // The WAL is not always written, so that its own pins are in the way too.
    if (kind === 0) {
      server.path.replies(command("SETRANGE", "k", at, text));
      length = Math.max(length, at + model.write(text, at));
    } else if (kind === 1) {
      const offsets = [at, random.below(at + 1), random.below(at + 1)];
      server.path.replies(
        command("BITFIELD", "k", ...offsets.flatMap((each) => ["SET", "u8", each * 8, 7])),
      );
      for (const each of offsets) model[each] = 7;
      length = Math.max(length, at + 1);
    } else if (kind === 2) {
      server.path.replies(command("APPEND", "k", text));
      length += model.write(text, length);
    } else if (kind === 3) {
      server.run(command("SETBIT", "k", at * 8, 1));
      model[at] |= 128;
      length = Math.max(length, at + 1);
    } else if (random.below(40) === 0) {
      server.run(command("DEL", "k"));
      model.fill(0, 0, length);
      length = 0;
    } else {
      const from = random.below(2) * random.below(length);
      pins.push({
        block: pin(server, from, length),
        bytes: Buffer.from(model.subarray(from, length)),
      });
    }
    if (pins.length > 4) release(random.below(pins.length));
  };
  for (let round = 0; round < 30; round++) {
    for (let i = 0; i < 30; i++) step();
    if (round === 25) server.snapshot(step);
    checkInvariants(store);
  }
  while (pins.length > 0) release(0);
  assert.ok(server.replayed(1) === server.state, label);
  assert.equal(checkInvariants(store).orphanPages, 0, label);
});

for (const policy of ["allkeys-lru", "noeviction"]) {
  const flags = ["--maxmemory", "32mb", "--maxmemory-policy", policy];

  Deno.test(`${policy}: edits of a pinned bitmap in a full cache copy a page each, and evict nothing`, () => {
    const server = new ReplayedPath(flags);
    const { account } = server.path.engine.store;
    server.run(command("SETBIT", "k", 15 * MIB * 8 - 1, 1));
    assert.ok(server.writtenBytes < 1000, "the zeros are not logged");
    let count = 1;
    for (; account.usedBytes < 30 * MIB; count++) {
      server.run(command("SET", count, "v".repeat(4000)));
    }
    const reader = pin(server);
    const before = server.writtenBytes;
    server.run(command("BITFIELD", "k", "SET", "u1", 9, 1, "SET", "u1", 14 * MIB * 8 + 9, 1));
    assert.equal(account.replacedBytes, 2 * PAGE_BYTES);
    assert.ok(server.writtenBytes - before < 200, "the bytes between the fields are not logged");
    for (let at = 0; at < 15 * MIB; at += PAGE_BYTES) {
      assert.equal(server.run(command("SETBIT", "k", at * 8, 1)), ":0\r\n");
    }
    assert.equal(server.run(command("SET", "new", "v".repeat(200_000))), "+OK\r\n");
    assert.equal(server.run("DBSIZE\r\n").match(/\d+/)![0], String(count + 1));
    reader.release();
    assert.equal(account.replacedBytes, 0);
  });

  Deno.test(`${policy}: APPEND fills the memory with one string, and then keeps it`, () => {
    for (const pieceBytes of [50_000, MIB]) {
      const server = new ReplayedPath(flags, 16 * MIB);
      const request = command("APPEND", "k", "v".repeat(pieceBytes));
      let length = 0;
      while (length < 40 * MIB && !server.run(request).startsWith("-OOM")) length += pieceBytes;
      assert.ok(length >= 30 * MIB, `${length} bytes`);
      assert.equal(server.run(command("STRLEN", "k")), `:${length}\r\n`);
      checkInvariants(server.path.engine.store);
    }
  });
}

Deno.test("replaced pages beyond half of maxmemory count as client memory", () => {
  const server = new ReplayedPath([...EVICT_ANY_KEY, "--maxmemory", "16mb"]);
  const { store } = server.path.engine;
  server.run(command("SETBIT", "k", MIB * 8, 1));
  for (let i = 0; i < 200; i++) {
    pin(server);
    server.run(command("SETRANGE", "k", 0, i));
  }
  const { replacedBytes, clientBytes } = checkInvariants(store);
  assert.deepEqual([replacedBytes, clientBytes], [8 * MIB, 200 * PAGE_BYTES - 8 * MIB]);
});

Deno.test("a replicated edit does not change the bytes that a reply is sent from", () => {
  const server = new ReplayedPath();
  const access = new StoreAccess(server.path.memory);
  server.run(command("SETBIT", "k", MIB * 8, 1));
  const reader = pin(server);
  const writer = new EffectWriter(100);
  writer.range(access.key("k"), 0, 1);
  writer.raw(Uint8Array.of(128));
  new EntryLoader(access.store, 100).take(writer.bytes, writer.view, 0, writer.length);
  assert.equal(server.run(command("GETBIT", "k", 0)), ":1\r\n");
  assert.equal(reader.piece(0, 1)[0], 0);
});

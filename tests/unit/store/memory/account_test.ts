// The memory account, as two threads see it.
import assert from "node:assert/strict";
import { LOG_HELD_BYTES_MIN } from "../../../../src/limits.ts";
import { Account } from "../../../../src/store/memory/account.ts";
import { ACCOUNT_STRUCT_BYTES, ACCOUNT_UNIT_BYTES } from "../../../../src/store/layout.ts";

Deno.test("reserve() keeps memory for its thread until endReserve()", () => {
  const memory = new SharedArrayBuffer(ACCOUNT_STRUCT_BYTES);
  const one = new Account(memory), other = new Account(memory);
  one.limitBytes = 100 * ACCOUNT_UNIT_BYTES;
  assert.ok(other.take(60));
  assert.equal(one.reserve(41), false);
  assert.ok(one.reserve(30));
  assert.ok(one.reserve(20), "it has as much");
  assert.ok(other.hasRoom(10) && !other.hasRoom(11));
  assert.equal(other.take(11), false, "it is the other thread's");
  assert.ok(one.hasRoom(40));
  assert.ok(one.take(25));
  assert.ok(one.take(10), "beyond what is reserved it takes what is free");
  assert.equal(one.usedBytes, 95 * ACCOUNT_UNIT_BYTES);
  assert.ok(one.reserve(5));
  assert.equal(other.take(1), false);
  one.endReserve();
  assert.ok(other.take(5));
  assert.equal(other.usedBytes, 100 * ACCOUNT_UNIT_BYTES);
});

Deno.test("the WAL ring reduces only the allowance for memory without a key", () => {
  const usableOf = (ringUnits: number, clientUnits: number) => {
    const account = new Account(new SharedArrayBuffer(ACCOUNT_STRUCT_BYTES));
    account.ringBytes = ringUnits * ACCOUNT_UNIT_BYTES;
    account.limitBytes = 1600 * ACCOUNT_UNIT_BYTES;
    account.addForClients(clientUnits);
    let units = 1600;
    while (!account.hasRoom(units)) units--;
    return units;
  };
  assert.equal(usableOf(0, 100), 1600);
  assert.equal(usableOf(50, 100), 1550);
  assert.equal(usableOf(500, 0), 1600, "however small the cache is");
  assert.equal(usableOf(500, 50), 1550);
});

Deno.test("logCaughtUp() resolves once the WAL has cleared either kind of backlog", async () => {
  const account = new Account(new SharedArrayBuffer(ACCOUNT_STRUCT_BYTES));
  account.limitBytes = LOG_HELD_BYTES_MIN;
  const units = LOG_HELD_BYTES_MIN / ACCOUNT_UNIT_BYTES;
  // Atomics.waitAsync() does not keep the event loop alive.
  const alive = setInterval(() => {}, 1000);
  for (const add of ["addForLog", "addUnwritten"] as const) {
    account[add](units - 1);
    assert.equal(account.isLogBehind, false);
    account[add](1);
    assert.equal(account.isLogBehind, true, add);
    const caughtUp = account.logCaughtUp(2 ** 30);
    account[add](-units);
    await caughtUp;
    assert.equal(account.isLogBehind, false);
  }
  await account.logCaughtUp(2 ** 30);
  clearInterval(alive);
});

Deno.test("loaded data may exceed the limit by a sixteenth before it is evicted", () => {
  const account = new Account(new SharedArrayBuffer(ACCOUNT_STRUCT_BYTES));
  account.limitBytes = 160 * ACCOUNT_UNIT_BYTES;
  for (const [addedUnits, isKept] of [[170, true], [1, false]] as const) {
    account.force(addedUnits);
    account.isAsLoaded = true;
    assert.equal(account.isAsLoaded, isKept);
  }
});

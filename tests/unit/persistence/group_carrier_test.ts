// The memory for a WAL record that exceeds the ring. A write is accepted only if it is reserved.
import assert from "node:assert/strict";
import { GroupCarrier } from "../../../src/persistence/group_carrier.ts";
import { openStore } from "../../support/store/store_access.ts";

Deno.test("reserve() refuses more than the store has, and keeps the earlier reservation", () => {
  const { store } = openStore({ shardCount: 1 });
  const carrier = new GroupCarrier(store);
  assert.equal(carrier.reserve(2 ** 20), true);
  assert.equal(carrier.reserve(2 ** 30), false);
  assert.equal(carrier.holds(2 ** 20), true);
  carrier.discard();
  assert.equal(store.account.logBytes, 0);
});

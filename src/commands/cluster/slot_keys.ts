// CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT. Keys are not indexed by slot, so these scan all keys, yielding to other
// clients.
import { slotOf, SLOTS } from "../../bytes/slots.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { record } from "../../store/store.ts";
import type { CommandContext, Finish } from "../context/context.ts";

/** The index chains that are scanned under one lock: a few hundred keys. */
const CHAINS_PER_STEP = 64;
const TURN_MS = 2;
const NO_SUCH_SLOT = "ERR Invalid slot";

/** CLUSTER COUNTKEYSINSLOT slot */
export function countKeysInSlot(c: CommandContext): void {
  const slot = c.argInteger(2);
  if (!(slot >= 0 && slot < SLOTS)) return c.reply.error(NO_SUCH_SLOT);
  c.park(
    keysIn(c, slot, Infinity).then((keys): Finish => (reply) => reply.integer(keys.length)),
  );
}

/** CLUSTER GETKEYSINSLOT slot count */
export function getKeysInSlot(c: CommandContext): void {
  const slot = c.argInteger(2), count = c.argInteger(3);
  if (!(slot >= 0 && slot < SLOTS && count >= 0)) {
    return c.reply.error(`${NO_SUCH_SLOT} or number of keys`);
  }
  c.park(
    keysIn(c, slot, count).then((keys): Finish => (reply) => {
      reply.array(keys.length);
      for (const key of keys) reply.bulk(key, 0, key.length);
    }),
  );
}

async function keysIn(
  { store, services, nowMs }: CommandContext,
  slot: number,
  keysMax: number,
): Promise<Uint8Array[]> {
  // A key may be visited twice while the index grows.
  const keys = new Map<string, Uint8Array>();
  let endsAtMs = 0;
  for (const shard of store.shards) {
    let cursor = 0;
    do {
      if (keys.size >= keysMax) return [...keys.values()].slice(0, keysMax);
      if (performance.now() >= endsAtMs) {
        await services.othersTurn();
        services.signOfLife();
        endsAtMs = performance.now() + TURN_MS;
      }
      cursor = store.walk(shard, cursor, CHAINS_PER_STEP, (_, ref) => {
        const start = record.keyStartOf(shard, ref), end = start + record.keyBytesOf(shard, ref);
        if (slotOf(shard.u8, start, end) !== slot || record.isExpired(shard, ref, nowMs)) return;
        const key = shard.u8.slice(start, end);
        keys.set(`${record.databaseOf(shard, ref)} ${latin1(key)}`, key);
      });
    } while (cursor !== 0);
  }
  return [...keys.values()].slice(0, keysMax);
}

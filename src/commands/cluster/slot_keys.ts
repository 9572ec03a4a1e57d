// CLUSTER COUNTKEYSINSLOT and GETKEYSINSLOT. Keys are not indexed by slot, so these scan all keys,
// yielding to other clients.
import { slotOf, SLOTS } from "../../bytes/slots.ts";
import { latin1 } from "../../bytes/latin1.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { record } from "../../store/store.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { listedSlots } from "../context/listed_slots.ts";
import { runInTimeSlices } from "../context/turns.ts";
import type { Work } from "../../runtime/pacing.ts";

/** The index chains that are scanned under one lock: a few hundred keys. */
const CHAINS_PER_STEP = 64;
const NO_SUCH_SLOT = "ERR Invalid slot";

/** CLUSTER COUNTKEYSINSLOT slot */
export function countKeysInSlot(c: CommandContext): void {
  const slot = c.argInteger(2);
  if (!(slot >= 0 && slot < SLOTS)) return c.reply.error(NO_SUCH_SLOT);
  runInTimeSlices(c, findKeys(c, slot, Infinity, (reply, keys) => reply.integer(keys.length)));
}

/** CLUSTER GETKEYSINSLOT slot count */
export function getKeysInSlot(c: CommandContext): void {
  const slot = c.argInteger(2), count = c.argInteger(3);
  if (!(slot >= 0 && slot < SLOTS && count >= 0)) {
    return c.reply.error(`${NO_SUCH_SLOT} or number of keys`);
  }
  runInTimeSlices(
    c,
    findKeys(c, slot, count, (reply, keys) => {
      reply.array(keys.length);
      for (const key of keys) reply.bulk(key, 0, key.length);
    }),
  );
}

function* findKeys(
  { store, nowMs, services, session }: CommandContext,
  slot: number,
  keysMax: number,
  write: (reply: ReplyWriter, keys: readonly Uint8Array[]) => void,
): Work<Finish> {
  // A key may be visited twice while the index grows.
  const keys = new Map<string, Uint8Array>();
  const steps = store.scanInSteps(CHAINS_PER_STEP, (shard, ref) => {
    const start = record.keyStartOf(shard, ref), end = start + record.keyBytesOf(shard, ref);
    if (slotOf(shard.u8, start, end) !== slot || record.isExpired(shard, ref, nowMs)) return;
    const key = shard.u8.slice(start, end);
    keys.set(`${record.databaseOf(shard, ref)} ${latin1(key)}`, key);
  });
  const isListed = listedSlots({ services, session })?.[slot] !== 0;
  while (isListed && keys.size < keysMax && !steps.next().done) yield null;
  return (reply) => write(reply, [...keys.values()].slice(0, keysMax));
}

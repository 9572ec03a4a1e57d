// Starts a bulk deletion for a command that replies later.
import { BulkDelete } from "../../keyspace/bulk_delete.ts";
import type { EffectLog } from "../../wal/effects.ts";
import type { CommandContext } from "./context.ts";
import { SLICE_MS } from "./turns.ts";

/**
 * Creates a bulk deletion that yields to other clients. It stops if the WAL fails or the node stops
 * being the primary, and `writeFailure()` then returns the reason.
 */
export function createBulkDelete(
  c: CommandContext,
): BulkDelete {
  const { store, services, runners } = c, { clock } = runners;
  return new BulkDelete({
    store,
    effects: c.effects as EffectLog | null,
    clock,
    sliceMs: SLICE_MS,
    async yieldToEventLoop() {
      await services.yieldToClients();
      await runners.whenWritable();
      services.reportAlive();
    },
    mayContinue: () => writeFailure(c) === null,
  });
}

export function writeFailure({ effects }: CommandContext): string | null {
  return (effects as EffectLog | null)?.rejectionReason() ?? null;
}

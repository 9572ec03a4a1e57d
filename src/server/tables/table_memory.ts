// Counts the memory of tables in `used_memory`.
import type { Engine } from "../../engine/engine.ts";

const UNIT_BYTES = 4096;

/** Evicts what the policy allows, and counts `bytes`. Resolves to false if they do not fit. */
export function takeMemory({ store: { account } }: Engine, bytes: number): Promise<boolean> {
  const fits = account.usedBytes + bytes <= account.limitBytes;
  if (fits) account.force(Math.ceil(bytes / UNIT_BYTES));
  return Promise.resolve(fits);
}

export function giveMemory({ store: { account } }: Engine, bytes: number): void {
  account.give(Math.ceil(bytes / UNIT_BYTES));
}

// An engine for the tests of packed rows, which measures their memory.
import assert from "node:assert/strict";
import type { Store } from "../../../src/store/store.ts";
import { plain } from "../clients/reply_parser.ts";
import { checkInvariants } from "../store/store_invariants.ts";
import { EngineClient } from "./engine_client.ts";
import { EnginePath } from "./engine_path.ts";

/** A row of `feature_rows.ts` takes about 950 bytes with its names. */
export const PACKED_BYTES_MAX = 260;
export const SMALL = ["--maxmemory", "4mb", "--maxmemory-policy", "allkeys-lru"];
export const NO_EVICTION = [...SMALL, "--maxmemory-policy", "noeviction"];

export interface RowTable {
  readonly path: EnginePath;
  readonly client: EngineClient;
  readonly store: Store;
  ask(...words: string[]): Promise<unknown>;
  /** Checks the store's invariants, and returns the memory of slots and schemas per key. */
  rowBytes(): number;
  expectDense(what: string, bytesMax?: number): void;
}

export function startTable(flags: string[] = []): RowTable {
  const path = new EnginePath(null, flags);
  const client = new EngineClient(path.engine);
  const { store } = path.engine;
  const ask = async (...words: string[]): Promise<unknown> => plain(await client.command(...words));
  const rowBytes = (): number => {
    const { liveSlotBytes, entries } = checkInvariants(store);
    return (liveSlotBytes + store.totals().schemaBytes) / entries;
  };
  const expectDense = (what: string, bytesMax = PACKED_BYTES_MAX): void => {
    const bytes = rowBytes();
    assert.ok(bytes <= bytesMax, `${what}: ${bytes} bytes per row`);
  };
  return { path, client, store, ask, rowBytes, expectDense };
}

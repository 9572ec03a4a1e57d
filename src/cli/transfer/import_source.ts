// What an import reads from: entries as commands that store them, whatever they come from.
import type { CommandBatch } from "./command_batch.ts";

/** Libraries of functions. */
export interface FunctionsFound {
  /** The code of each. */
  readonly codes: readonly Uint8Array[];
  /** Why the source does not give them; null: it does. */
  readonly refusal: string | null;
}

/** Stores a batch of one database, which may change afterwards. */
export type StoreBatch = (batch: CommandBatch, database: number) => Promise<void>;

export interface ImportSource {
  /** Gives entries to `store` until there are no more. Several may do so at the same time. */
  carry(store: StoreBatch): Promise<void>;
  /** Call after `carry()`. Throws if keys may have been missed. */
  verify?(): Promise<void>;
  /** To be asked at the end. */
  functions(): FunctionsFound | Promise<FunctionsFound>;
  /** Entries that had expired. */
  readonly expired: number;
  /** How much has been read, from 0 to 1; NaN: nobody knows. */
  readonly part: number;
  close(): void;
}

// The operations that generic key commands need from each value type.
import type { RestoredValue } from "../rdb/payload.ts";
import type { CommandContext } from "./context/context.ts";
import type { LongDump } from "./context/long_dump.ts";

/**
 * A DUMP payload or its pieces, or null if all elements have expired. It is undefined if the handler
 * will be retried or has replied with an error, and the caller must then not reply.
 */
export type Dump = Uint8Array | LongDump | null | undefined;

/** The operations of one value type. They act on the value that the context looked up last. */
export interface ValueKind {
  /** The name that TYPE and SCAN's TYPE option use. */
  readonly name: string;
  /** The name of the internal representation, for DEBUG OBJECT. */
  readonly representation: string;
  /** Returns false if all of the value's elements have expired. */
  exists(c: CommandContext): boolean;
  /** Returns the name that OBJECT ENCODING reports. */
  encoding(c: CommandContext): string;
  dump(c: CommandContext): Dump;
  /** Whether a decoded RESTORE payload is of this type. */
  restores(value: RestoredValue): boolean;
  /** Returns the number of unexpired elements, or 1 for a type without elements. */
  countLive(c: CommandContext, value: RestoredValue): number;
  /**
   * Stores the value at argument 1, without its expired elements. Returns false if memory is full,
   * or after replying with an error for a duplicate element.
   */
  restore(c: CommandContext, value: RestoredValue, live: number, expiresAtMs: number): boolean;
  /**
   * Copies the value that `findForWrite()` found for argument `fromIndex` to argument `toIndex`.
   * Returns false if memory is full or the handler must be retried. The caller must not reply then.
   */
  copy(c: CommandContext, fromIndex: number, toIndex: number, expiresAtMs: number): boolean;
  /**
   * Returns the WAL space needed to log the whole value, beyond the space that every command
   * reserves. The shard must be locked.
   */
  logBytes(c: CommandContext): number;
}

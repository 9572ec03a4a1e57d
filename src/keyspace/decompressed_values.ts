// The decompressed values that the running command reads.
//
// A handler that finds a compressed value requests it and returns without a reply. The stored bytes
// are copied, and decompressed once the read is validated and no lock is held. The command then
// runs again and finds the values here, provided that the keys still hold the same bytes.
import { COMPRESS_BYTES_MAX, PLAIN_BYTES_PER_COMMAND } from "../limits.ts";
import { compressed, type Shard } from "../store/store.ts";
import { decompressValue } from "../bytes/value_codec.ts";

interface DecompressedValue {
  readonly stored: Uint8Array;
  readonly plainBytes: number;
  /** The decompressed bytes, or null until `decompress()` has run. */
  plain: Uint8Array | null;
  isCorrupt: boolean;
}

/** Identifies a record by shard and reference. A value that has moved is requested again. */
type RecordId = number;
const RECORD_IDS_PER_SHARD = 2 ** 31;
/**
 * The size of the reused buffer for decompressed values. It is enough for most commands, which then
 * allocate nothing.
 */
const SCRATCH_BYTES = 131_072;

export class DecompressedValues {
  /** Whether the command has requested values and must run again. */
  isRequested = false;
  /** Whether to decompress without a retry. Set for a command's last attempt, and in EXEC. */
  isImmediate = false;

  readonly #values = new Map<RecordId, DecompressedValue>();
  #plainBytes = 0;
  /** The reused buffer for decompressed values, allocated on first use. */
  #scratch: Uint8Array<ArrayBuffer> | null = null;
  #scratchUsed = 0;

  get isEmpty(): boolean {
    return this.#values.size === 0 && !this.isImmediate;
  }

  /**
   * Returns the decompressed value of a record, or null after requesting its decompression. Returns
   * "damaged" if it is corrupt, and "too-much" if the command would exceed PLAIN_BYTES_PER_COMMAND.
   */
  of(shard: Shard, ref: number): Uint8Array | null | "damaged" | "too-much" {
    const id = shard.number * RECORD_IDS_PER_SHARD + ref, found = this.#values.get(id);
    if (found !== undefined && compressed.storedEquals(shard, ref, found.stored)) {
      if (found.plain !== null) return found.plain;
      if (found.isCorrupt) return "damaged";
      if (!this.isImmediate) return null;
    }
    // Clamp the length, because a lock-free read may see any number.
    const plainBytes = Math.min(compressed.plainBytesOf(shard, ref), COMPRESS_BYTES_MAX);
    this.#plainBytes += plainBytes - (found?.plainBytes ?? 0);
    if (this.#plainBytes > PLAIN_BYTES_PER_COMMAND) {
      this.#plainBytes -= plainBytes;
      this.#values.delete(id);
      return "too-much";
    }
    const stored = compressed.storedCopy(shard, ref);
    const value: DecompressedValue = { stored, plainBytes, plain: null, isCorrupt: false };
    this.#values.set(id, value);
    if (this.isImmediate) {
      this.#decompress(value);
      return value.plain ?? "damaged";
    }
    this.isRequested = true;
    return null;
  }

  /** Decompresses the requested values. No lock may be held. */
  decompress(): void {
    for (const value of this.#values.values()) {
      if (value.plain === null && !value.isCorrupt) this.#decompress(value);
    }
    this.isRequested = false;
  }

  /** Drops all values. Call it when the command is done, or when its reads may have been torn. */
  clear(): void {
    this.isRequested = this.isImmediate = false;
    this.#plainBytes = this.#scratchUsed = 0;
    this.#values.clear();
  }

  /** Like `clear()`, but keeps the decompressed values, which are validated before each use. */
  clearRequested(): void {
    this.isRequested = false;
    for (const [place, { plain, plainBytes, isCorrupt }] of this.#values) {
      if (plain !== null || isCorrupt) continue;
      this.#values.delete(place);
      this.#plainBytes -= plainBytes;
    }
  }

  #decompress(value: DecompressedValue): void {
    const scratch = this.#scratch ??= new Uint8Array(SCRATCH_BYTES);
    value.plain = decompressValue(value.stored, scratch.subarray(this.#scratchUsed));
    value.isCorrupt = value.plain === null;
    if (value.plain?.buffer === scratch.buffer) this.#scratchUsed += value.plain.length;
  }
}

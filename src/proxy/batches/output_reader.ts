// Reads the outputs of a batch from the store, and takes the memory for them.
//
// The store knows a value's length, but only a packed value shows how long its text is. So memory is
// taken in steps, each of a known size: a little at once, then for the other values as they are stored,
// and then for the text of the packed ones. No value is read twice.
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { decodeOutput, unpackedBytes } from "../store/cache_entry.ts";
import type { Output } from "./output_entries.ts";

/** A read takes this much memory at once. For more it waits for its turn. */
const UNRESERVED_BYTES_MAX = 2 ** 20;
/** The values that are decoded, or the bytes that are unpacked, before other clients get a turn. */
const VALUES_PER_STEP = 512;
const PACKED_BYTES_PER_STEP = 256 * 1024;

/** What has kept outputs from being read. */
export type ReadRefusal = "store" | "memory";

export interface OutputRead {
  readonly keys: readonly string[];
  /** Whether this is the request's first look at its keys, which takes turns with other hits. */
  readonly isLookup: boolean;
  readonly allowsReplica: boolean;
  wants(index: number): boolean;
  take(index: number, output: Output): void;
}

type ReaderParts = Pick<ProxyParts, "store" | "budget" | "pacer">;

export class OutputReader {
  readonly #parts: ReaderParts;
  readonly #charge: Charge;
  readonly #read: OutputRead;
  /** The indexes of the keys whose values did not fit, and their stored size. */
  #unread: number[] = [];
  #unreadBytes: number = 0;
  /** The values that have yet to be unpacked, and how much larger their text is. */
  readonly #packed: (readonly [index: number, value: Bytes])[] = [];
  #growthBytes: number = 0;
  /** The size of the values that have been read, once they are unpacked. */
  #textBytes: number = 0;

  constructor(parts: ReaderParts, charge: Charge, read: OutputRead) {
    this.#parts = parts;
    this.#charge = charge;
    this.#read = read;
  }

  /** Passes the valid outputs to `take`. The store refuses only if it has failed for every key. */
  async run(): Promise<ReadRefusal | null> {
    const { budget } = this.#parts;
    const { keys, isLookup } = this.#read;
    const takesTurns = isLookup && budget.isContended;
    const freeBytes = takesTurns || this.#charge.isExhausted ? 0 : UNRESERVED_BYTES_MAX;
    if (!await this.#fetch([...keys.keys()], freeBytes, isLookup)) return "store";
    if (this.#unread.length > 0) {
      const refusal = await this.#inTurn(this.#unreadBytes, false, () => this.#fetchRest());
      if (refusal !== null) return refusal;
    }
    if (this.#packed.length === 0) return null;
    if (this.#textBytes <= freeBytes) return await this.#unpack();
    if (this.#textBytes > freeBytes + budget.bytesMax) return "memory";
    // The hits whose turn it is may be waiting for this one's right to exceed the budget.
    if (budget.output.isFull) budget.endTurn(this.#charge);
    return await this.#inTurn(
      this.#textBytes,
      true,
      async () => await this.#reserve(this.#growthBytes) ? this.#unpack() : "memory",
    );
  }

  #inTurn<Result>(bytes: number, hasBegun: boolean, load: () => Promise<Result>): Promise<Result> {
    return this.#read.isLookup ? this.#parts.budget.output.inTurn(bytes, load, hasBegun) : load();
  }

  #reserve(bytes: number): Promise<boolean> | boolean {
    const charge = this.#charge;
    const neededBytes = Math.min(bytes, this.#parts.budget.bytesMax) - charge.reservedBytes;
    return neededBytes <= 0 || charge.reserve(neededBytes, true);
  }

  async #fetchRest(): Promise<ReadRefusal | null> {
    if (!await this.#reserve(this.#unreadBytes)) return "memory";
    if (!await this.#fetch(this.#unread, this.#parts.budget.bytesMax, false)) return "store";
    return this.#unread.length > 0 ? "memory" : null;
  }

  /** Reads some keys, and takes the outputs that are not packed. Returns false if all have failed. */
  async #fetch(indexes: readonly number[], bytesMax: number, isLookup: boolean): Promise<boolean> {
    const { store, pacer } = this.#parts;
    const { keys, allowsReplica, wants } = this.#read;
    const options = { memory: this.#charge, bytesMax, isLookup, allowsReplica };
    const values = await store.read(indexes.map((index) => keys[index]), options);
    this.#unread = [];
    this.#unreadBytes = 0;
    for (let i = 0; i < values.length; i++) {
      if (i > 0 && i % VALUES_PER_STEP === 0) await pacer.wait();
      const value = values[i];
      if (value === null || value === "failed" || !wants(indexes[i])) continue;
      if (typeof value !== "number") this.#receive(indexes[i], value);
      else {
        this.#unread.push(indexes[i]);
        this.#unreadBytes += value;
      }
    }
    return values.some((value) => value !== "failed");
  }

  #receive(index: number, value: Bytes): void {
    const textBytes = unpackedBytes(value);
    this.#textBytes += textBytes || value.length;
    if (textBytes === 0) return this.#decode(index, value);
    this.#packed.push([index, value]);
    this.#growthBytes += textBytes - value.length;
  }

  async #unpack(): Promise<null> {
    let stepBytes = 0;
    for (const [index, value] of this.#packed) {
      if (stepBytes >= PACKED_BYTES_PER_STEP) {
        await this.#parts.pacer.wait();
        stepBytes = 0;
      }
      this.#decode(index, value);
      stepBytes += value.length;
      this.#charge.free(value);
    }
    return null;
  }

  #decode(index: number, value: Bytes): void {
    const output = decodeOutput(value, this.#charge);
    if (output !== null) this.#read.take(index, output);
  }
}

// Counters by a label whose values are only known at run time, such as error codes, in bounded
// shared memory.
//
// Each worker appends values to its own table, under a seqlock. Readers merge the tables by value.
// A table consists of the sequence, the number of values, their lengths, their UTF-8 bytes, and
// their counters.
import { shortAscii } from "../bytes/latin1.ts";
import { pooledCopy } from "../bytes/pooled_arrays.ts";
import { readSequenced, writeSequenced } from "../runtime/seqlock.ts";
import type { LabelledRows } from "./table/counters.ts";

/** The label for values that are too long, or that arrive when the table is full. */
const OTHER = "OTHER";
const SEQUENCE = 0;
const USED_SLOTS = 1;
const LENGTHS_AT = 2;
const READ_TRIES_MAX = 64;
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Allocates one worker's table. */
export function createLabelledMemory(rows: LabelledRows): SharedArrayBuffer {
  const slotBytes = Object.keys(rows.counters).length * 8 + 4 + rows.valueBytesMax;
  return new SharedArrayBuffer(LENGTHS_AT * 4 + (rows.valuesMax + 1) * slotBytes);
}

/** One worker's table. Only that worker may call `add()` and `reset()`. */
export class LabelledCounters<Name extends string = string> {
  readonly #rows: LabelledRows<Name>;
  readonly #names: readonly Name[];
  readonly #cells: Float64Array;
  readonly #words: Int32Array;
  readonly #texts: Uint8Array;
  readonly #slots = new Map<string, number>();

  constructor(memory: SharedArrayBuffer, rows: LabelledRows<Name>) {
    const slots = rows.valuesMax + 1;
    this.#rows = rows;
    this.#names = Object.keys(rows.counters) as Name[];
    this.#cells = new Float64Array(memory, 0, slots * this.#names.length);
    this.#words = new Int32Array(memory, this.#cells.byteLength, LENGTHS_AT + slots);
    this.#texts = new Uint8Array(memory, this.#cells.byteLength + this.#words.byteLength);
  }

  add(value: string, counter: Name, amount = 1): void {
    const slot = this.#slots.get(value) ?? this.#allocate(value);
    this.#cells[slot * this.#names.length + this.#names.indexOf(counter)] += amount;
  }

  reset(): void {
    if (this.#words[USED_SLOTS] === 0) return;
    this.#slots.clear();
    writeSequenced(this.#words, SEQUENCE, () => {
      this.#words[USED_SLOTS] = 0;
      this.#cells.fill(0);
    });
  }

  /** Adds this table's counters to `sums`, by value. */
  addTo(sums: Map<string, Record<Name, number>>): void {
    if (this.#words[USED_SLOTS] === 0) return;
    const names = this.#names, copy = () => this.#copyCounted();
    const slots = readSequenced(this.#words, SEQUENCE, READ_TRIES_MAX, copy)?.value ?? [];
    for (const { value, cells } of slots) {
      const sum = sums.getOrInsert(value, {} as Record<Name, number>);
      names.forEach((name, i) => sum[name] = (sum[name] ?? 0) + cells[i]);
    }
  }

  /** Copies the values that have a counter other than 0. The caller must validate the read. */
  #copyCounted(): { value: string; cells: number[] }[] {
    const count = this.#names.length, counted = [];
    for (let slot = 0; slot < this.#words[USED_SLOTS]; slot++) {
      const cells: number[] = [];
      for (let i = 0; i < count; i++) cells.push(this.#cells[slot * count + i]);
      if (cells.every((cell) => cell === 0)) continue;
      const start = slot * this.#rows.valueBytesMax;
      const text = pooledCopy(this.#texts, start, start + this.#words[LENGTHS_AT + slot]);
      counted.push({ value: shortAscii(text, 0, text.length) ?? decoder.decode(text), cells });
    }
    return counted;
  }

  #allocate(value: string): number {
    const { valuesMax, valueBytesMax, reserved = [] } = this.#rows;
    if (this.#slots.size === 0) { for (const each of [OTHER, ...reserved]) this.#append(each); }
    if (this.#slots.has(value)) return this.#slots.get(value)!;
    const fits = this.#slots.size <= valuesMax && value.length <= valueBytesMax &&
      encoder.encode(value).length <= valueBytesMax;
    return fits ? this.#append(value) : 0;
  }

  #append(value: string): number {
    const slot = this.#slots.size, bytes = encoder.encode(value);
    // Key the map with a fresh copy, because `value` may be a slice that keeps a long string alive.
    this.#slots.set(value.isWellFormed() ? decoder.decode(bytes) : value, slot);
    writeSequenced(this.#words, SEQUENCE, () => {
      this.#texts.set(bytes, slot * this.#rows.valueBytesMax);
      this.#words[LENGTHS_AT + slot] = bytes.length;
      this.#words[USED_SLOTS] = slot + 1;
    });
    return slot;
  }
}

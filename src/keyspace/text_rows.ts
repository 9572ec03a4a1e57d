// Writes a row that cannot be packed, or whose hash is not, in the way of HSET and HDEL.
//
// Their code reads the arguments of the running command. So the row becomes such arguments, with its
// numbers as text, and those replace the command's own for the duration of the write.
import { dataViewOf, pooledBytes } from "../bytes/pooled_arrays.ts";
import { copyExactly } from "../bytes/short_copy.ts";
import { WORD_PADDING_BYTES } from "../limits.ts";
import { RequestBatch } from "../protocol/request_batch.ts";
import { HashAccess } from "./hash_access.ts";
import type { KeyAccess } from "./key_access.ts";
import { NULL, NUMBER_BYTES_MAX, type RowValues, TEXT } from "./row_values.ts";

const KEY = 1;
const FIRST_FIELD = 2;
const NO_BYTES = new Uint8Array(0);
const NO_VIEW = dataViewOf(NO_BYTES);

export class TextRows {
  readonly #c: KeyAccess;
  readonly #hash: HashAccess;
  readonly #batch = new RequestBatch();

  constructor(c: KeyAccess) {
    this.#c = c;
    this.#hash = new HashAccess(c, c.staging, false);
  }

  /** Sets the row's fields, and then deletes its nulls, which cannot fail. */
  write(keyIndex: number, values: RowValues, replaces: boolean): boolean {
    const hasValues = values.kinds.some((kind) => kind !== NULL);
    if (hasValues) {
      this.#load(keyIndex, values, false);
      if (!this.#run(keyIndex, () => this.#set(replaces))) return false;
    }
    if (replaces || !values.kinds.includes(NULL)) return true;
    this.#load(keyIndex, values, true);
    return this.#run(keyIndex, () => this.#delete());
  }

  /** Deletes a small hash's expired fields with their events, and the key if it has no others. */
  reap(keyIndex: number, values: RowValues): boolean {
    this.#load(keyIndex, values, false);
    return this.#run(keyIndex, () => this.#hash.findForWrite(KEY, true) >= 0);
  }

  #set(replaces: boolean): boolean {
    const c = this.#c;
    const hash = this.#hash;
    if (hash.findForWrite(KEY, true) < 0) return false;
    if (replaces) hash.beginReplacement();
    else if (!c.mayGrow()) return false;
    const created = hash.setPairs(KEY, FIRST_FIELD, c.argCount - FIRST_FIELD >> 1, 0);
    hash.commit("hset", KEY);
    return created >= 0;
  }

  #delete(): boolean {
    const hash = this.#hash;
    const found = hash.findForWrite(KEY);
    if (found <= 0) return found === 0;
    for (let i = FIRST_FIELD; i < this.#c.argCount; i++) hash.remove(i);
    hash.commit("hdel", KEY);
    return true;
  }

  /** Loads the key, and then the names of the nulls, or else the other names with their values. */
  #load(keyIndex: number, values: RowValues, takesNulls: boolean): void {
    const c = this.#c;
    const batch = this.#batch;
    const { names, kinds, starts, ends, count } = values;
    let size = c.argLength(keyIndex) + WORD_PADDING_BYTES;
    for (let i = 0; i < count; i++) {
      size += names.ends[i] - names.starts[i] + Math.max(NUMBER_BYTES_MAX, ends[i] - starts[i]);
    }
    const bytes = pooledBytes(size);
    batch.reset(bytes, dataViewOf(bytes));
    batch.reserveArguments(FIRST_FIELD + 2 * count);
    this.#addWritten(0);
    this.#add(c.batch.view, c.argStart(keyIndex), c.argEnd(keyIndex));
    batch.argHash[KEY] = c.batch.argHash[c.first + keyIndex];
    for (let i = 0; i < count; i++) {
      if (kinds[i] === NULL !== takesNulls) continue;
      this.#add(names.view, names.starts[i], names.ends[i]);
      if (kinds[i] === TEXT) this.#add(values.view, starts[i], ends[i]);
      else if (!takesNulls) this.#addWritten(values.writeNumber(i, bytes, this.#end));
    }
  }

  get #end(): number {
    const { argCount, argEnd } = this.#batch;
    return argCount === 0 ? 0 : argEnd[argCount - 1];
  }

  #add(from: DataView, start: number, end: number): void {
    copyExactly(from, start, end - start, this.#batch.view, this.#end);
    this.#addWritten(end - start);
  }

  #addWritten(length: number): void {
    const batch = this.#batch;
    const start = this.#end;
    batch.argStart[batch.argCount] = start;
    batch.argEnd[batch.argCount] = start + length;
    batch.argCount++;
  }

  /** Calls `write` with the loaded arguments in the context. */
  #run(keyIndex: number, write: () => boolean): boolean {
    const c = this.#c;
    const { batch, first, argCount, onChange } = c;
    c.batch = this.#batch;
    c.first = 0;
    c.argCount = this.#batch.argCount;
    if (onChange !== null) c.onChange = (event) => onChange(event, keyIndex);
    try {
      return write();
    } finally {
      c.batch = batch;
      c.first = first;
      c.argCount = argCount;
      c.onChange = onChange;
      this.#batch.reset(NO_BYTES, NO_VIEW);
      this.#batch.shrink();
    }
  }
}

// Writes effects as MessagePack into memory, without an object for each; knows no ring and no file.
import { toWallMs } from "../../clock.ts";
import type { EffectDeadlines, KeyBytes } from "../effects.ts";
import {
  DATABASES,
  DEADLINES,
  EFFECT_KINDS,
  EXPIRE,
  FLUSH,
  LIBRARY,
  PUT,
  PUT_SOFT,
  RANGE,
  REMOVE,
  SEARCH_INDEX,
  VALUE_STRING,
} from "../effect_kinds.ts";
import {
  ARRAY_0,
  ARRAY_16,
  ARRAY_32,
  ARRAY_6,
  ARRAY_7,
  BIN_16,
  BIN_32,
  BIN_8,
  EFFECT_OVERHEAD_BYTES,
  FIELD_OVERHEAD_BYTES,
  FLOAT_64,
  HIGH,
  MINUS_ONE,
  NIL,
  UINT_32,
  UINT_64,
} from "../record.ts";

/** Up to here a loop over bytes is quicker than a native copy. */
const BYTE_LOOP_MAX = 48;
const ARRAY_2 = 0x92, ARRAY_3 = 0x93, ARRAY_4 = 0x94, ARRAY_5 = 0x95;

/** Writes effects one behind the other into a buffer that grows; `length` is what is written. */
export class EffectWriter {
  view: DataView<ArrayBuffer>;
  length = 0;

  /** `bytes`: the buffer to begin with, if its owner has one. */
  constructor(capacityBytes: number, public bytes = new Uint8Array(capacityBytes + 8)) {
    this.view = new DataView(bytes.buffer);
  }

  /** Makes room for `count` more bytes and the last word's slack. */
  reserve(count: number): void {
    if (this.length + count + 8 <= this.bytes.length) return;
    const grown = new Uint8Array(Math.max(this.bytes.length * 2, this.length + count + 8));
    grown.set(this.bytes.subarray(0, this.length));
    this.bytes = grown;
    this.view = new DataView(grown.buffer);
  }

  /**
   * A put up to its value, whose `valueBytes` follow; the key lies in words from `keyWord` on. `softEndsAtMs`: 0 if the value is
   * never stale. Call `reserve()` for all of it before.
   */
  put(
    database: number,
    from: Int32Array,
    keyWord: number,
    keyBytes: number,
    type: number,
    expiresAtMs: number,
    valueBytes: number,
    softEndsAtMs = 0,
  ): void {
    const isSoft = softEndsAtMs !== 0, array = isSoft ? ARRAY_7 : ARRAY_6;
    this.#headOfWords(array, isSoft ? PUT_SOFT : PUT, database, from, keyWord, keyBytes);
    this.bytes[this.length++] = type;
    this.moment(expiresAtMs);
    if (isSoft) this.moment(softEndsAtMs);
    this.binHead(valueBytes);
  }

  /** A put of a string. Call `reserve()` for all of it before. */
  putString(
    database: number,
    keyView: DataView,
    keyStart: number,
    keyEnd: number,
    expiresAtMs: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
  ): void {
    this.#head(ARRAY_6, PUT, database);
    this.bin(keyView, keyStart, keyEnd);
    this.bytes[this.length++] = VALUE_STRING;
    this.moment(expiresAtMs);
    this.bin(valueView, valueStart, valueEnd);
  }

  /**
   * A put of a value that is made of elements, up to them. They follow, and `endPut()` ends it with the place that this
   * gives. Call `reserve()` before each.
   */
  putElements(
    database: number,
    from: Int32Array,
    keyWord: number,
    keyBytes: number,
    type: number,
    expiresAtMs: number,
  ): number {
    this.#headOfWords(ARRAY_6, PUT, database, from, keyWord, keyBytes);
    this.bytes[this.length++] = type;
    this.moment(expiresAtMs);
    return this.#openLength(BIN_32);
  }

  /** `referredBytes`: what comes from elsewhere into the midst of it. */
  endPut(place: number, referredBytes = 0): void {
    this.view.setUint32(place, this.length - place - 4 + referredBytes);
  }

  /** Some elements of a value, likewise, as an effect with an open list; `endList()` gets their number. */
  openList(
    kind: number,
    database: number,
    from: Int32Array,
    keyWord: number,
    keyBytes: number,
    expiresAtMs: number,
  ): number {
    this.#headOfWords(ARRAY_5, kind, database, from, keyWord, keyBytes);
    this.moment(expiresAtMs);
    return this.#openLength(ARRAY_32);
  }

  endList(kind: number, place: number, count: number): void {
    this.view.setUint32(place, count * EFFECT_KINDS[kind]!.elements!.items);
  }

  /** An element with expiry time and value, whose bytes lie in words. */
  fieldWords(
    from: Int32Array,
    nameWord: number,
    nameBytes: number,
    expiresAtMs: number,
    values: Int32Array,
    valueWord: number,
    valueBytes: number,
  ): void {
    this.binWords(from, nameWord, nameBytes);
    this.moment(expiresAtMs);
    this.binWords(values, valueWord, valueBytes);
  }

  /** The same out of views. */
  field(
    nameView: DataView,
    nameStart: number,
    nameEnd: number,
    expiresAtMs: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
  ): void {
    this.bin(nameView, nameStart, nameEnd);
    this.moment(expiresAtMs);
    this.bin(valueView, valueStart, valueEnd);
  }

  /** A range up to its bytes, of which `count` follow. Call `reserve()` for all of it before. */
  range(key: KeyBytes, offset: number, count: number): void {
    this.#headOfKey(ARRAY_5, RANGE, key);
    this.bytes[this.length] = UINT_32;
    this.view.setUint32(this.length + 1, offset);
    this.length += 5;
    this.binHead(count);
  }

  remove(key: KeyBytes): void {
    this.#headOfKey(ARRAY_3, REMOVE, key);
  }

  expire(key: KeyBytes, expiresAtMs: number): void {
    this.#headOfKey(ARRAY_4, EXPIRE, key);
    this.moment(expiresAtMs);
  }

  /** Reserves its own space. */
  deadlines(key: KeyBytes, { expiresAtMs, softEndsAtMs, ageEndsAtMs }: EffectDeadlines): void {
    this.reserve(2 * EFFECT_OVERHEAD_BYTES + key.end - key.start);
    this.#headOfKey(ARRAY_6, DEADLINES, key);
    this.moment(expiresAtMs);
    this.moment(softEndsAtMs);
    this.moment(ageEndsAtMs);
  }

  /**
   * An effect on `count` elements up to them: of each follow its name, and by the kind its expiry time and its value.
   * Call `reserve()` before.
   */
  elements(kind: number, key: KeyBytes, count: number): void {
    this.#headOfKey(ARRAY_4, kind, key);
    this.arrayHead(count * EFFECT_KINDS[kind]!.elements!.items);
  }

  /** −1: all databases. */
  flush(database: number): void {
    this.#head(ARRAY_2, FLUSH, database < 0 ? MINUS_ONE : database);
  }

  databases(table: Uint8Array): void {
    this.bytes[this.length++] = ARRAY_2;
    this.bytes[this.length++] = DATABASES;
    this.binHead(table.length);
    this.bytes.set(table, this.length);
    this.length += table.length;
  }

  /** A library of functions; without code it is removed. Call `reserve()` before. */
  library(name: Uint8Array, code: Uint8Array): void {
    this.bytes[this.length++] = ARRAY_3;
    this.bytes[this.length++] = LIBRARY;
    this.binHead(name.length);
    this.raw(name);
    this.binHead(code.length);
    this.raw(code);
  }

  /** A search index; without definition it is removed. Call `reserve()` before. */
  searchIndex(database: number, name: Uint8Array, definition: Uint8Array): void {
    this.#head(ARRAY_4, SEARCH_INDEX, database);
    this.binHead(name.length);
    this.raw(name);
    this.binHead(definition.length);
    this.raw(definition);
  }

  /** Bytes that follow a head, from words that lie aligned in shared memory. */
  words(from: Int32Array, word: number, count: number): void {
    const view = this.view;
    let at = this.length;
    const end = at + count;
    for (; at < end; at += 4) view.setInt32(at, from[word++], true);
    this.length = end;
  }

  binWords(from: Int32Array, word: number, count: number): void {
    this.binHead(count);
    this.words(from, word, count);
  }

  raw(bytes: Uint8Array): void {
    this.bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  binHead(count: number): void {
    const { bytes } = this;
    let at = this.length;
    if (count < 256) {
      bytes[at++] = BIN_8;
      bytes[at++] = count;
    } else if (count < 65_536) {
      bytes[at++] = BIN_16;
      bytes[at++] = count >>> 8;
      bytes[at++] = count;
    } else {
      bytes[at++] = BIN_32;
      this.view.setUint32(at, count);
      at += 4;
    }
    this.length = at;
  }

  /** A head whose length is known later; gives the place of that. */
  #openLength(head: number): number {
    const place = this.length + 1;
    this.bytes[place - 1] = head;
    this.length = place + 4;
    return place;
  }

  /** Of so many items. */
  arrayHead(count: number): void {
    if (count < 16) {
      this.bytes[this.length++] = ARRAY_0 | count;
    } else if (count < 65_536) {
      this.bytes[this.length] = ARRAY_16;
      this.view.setUint16(this.length + 1, count);
      this.length += 3;
    } else {
      this.bytes[this.length] = ARRAY_32;
      this.view.setUint32(this.length + 1, count);
      this.length += 5;
    }
  }

  #head(array: number, kind: number, database: number): void {
    this.bytes[this.length++] = array;
    this.bytes[this.length++] = kind;
    this.bytes[this.length++] = database;
  }

  #headOfKey(array: number, kind: number, { database, view, start, end }: KeyBytes): void {
    this.#head(array, kind, database);
    this.bin(view, start, end);
  }

  /** The same of a key that lies in words. */
  #headOfWords(
    array: number,
    kind: number,
    database: number,
    from: Int32Array,
    keyWord: number,
    keyBytes: number,
  ): void {
    this.#head(array, kind, database);
    this.binWords(from, keyWord, keyBytes);
  }

  /** Bytes from a view that is readable to 3 bytes past `end`. */
  bin(from: DataView, start: number, end: number): void {
    this.binHead(end - start);
    const view = this.view;
    let at = this.length;
    for (let from4 = start; from4 < end; from4 += 4, at += 4) {
      view.setInt32(at, from.getInt32(from4, true), true);
    }
    this.length += end - start;
  }

  /** The number of a list's element; `usual`: what readers take it for where it is left out. */
  number(number: number, usual: number): void {
    if (number === usual) {
      this.bytes[this.length++] = NIL;
      return;
    }
    this.bytes[this.length] = FLOAT_64;
    this.view.setFloat64(this.length + 1, number);
    this.length += 9;
  }

  /** A row of a stream: its name, which is ASCII, and `bytes[0..end)`. Makes room for itself. */
  streamRow(name: string, bytes: Uint8Array, end: number): void {
    this.reserve(FIELD_OVERHEAD_BYTES + name.length + end);
    this.binHead(name.length);
    for (let i = 0; i < name.length; i++) this.bytes[this.length++] = name.charCodeAt(i);
    this.#content(bytes, end);
  }

  /** The same with a name that is bytes. */
  namedRow(name: Uint8Array, nameEnd: number, bytes: Uint8Array, end: number): void {
    this.reserve(FIELD_OVERHEAD_BYTES + nameEnd + end);
    this.#content(name, nameEnd);
    this.#content(bytes, end);
  }

  #content(from: Uint8Array, end: number): void {
    this.binHead(end);
    const { bytes, length } = this;
    if (end > BYTE_LOOP_MAX) bytes.set(from.subarray(0, end), length);
    else for (let i = 0; i < end; i++) bytes[length + i] = from[i];
    this.length += end;
  }

  score(score: number): void {
    this.bytes[this.length] = FLOAT_64;
    this.view.setFloat64(this.length + 1, score);
    this.length += 9;
  }

  /** In ms since 1970; 0: never. It is written as the machine's clock will show it. */
  moment(expiresAtMs: number): void {
    if (expiresAtMs === 0) {
      this.bytes[this.length++] = 0;
      return;
    }
    const wallMs = toWallMs(expiresAtMs);
    this.bytes[this.length++] = UINT_64;
    this.view.setUint32(this.length, Math.floor(wallMs / HIGH));
    this.view.setUint32(this.length + 4, wallMs % HIGH);
    this.length += 8;
  }
}

// An effect log that records effects as text, with each WAL record in parentheses.
import { EFFECT_KINDS, SET_FIELDS } from "../../../src/wal/effect_kinds.ts";
import type { EffectKey, EffectLog } from "../../../src/wal/effects.ts";

/** Records one line per effect. */
export class EffectLines implements EffectLog {
  /** The number of non-empty records that were published. */
  published = 0;
  /** The reason for rejecting writes, or null. */
  reason: string | null = null;
  lines: string[] = [];
  #isOpen = false;

  put(_shard: number, key: EffectKey): void {
    this.#tell(`put ${name(key)}`);
  }
  putString(database: number, keyView: DataView, keyStart: number, keyEnd: number): void {
    this.#tell(`put ${database}:${text(keyView, keyStart, keyEnd)}`);
  }
  beginRows(): void {}
  row(key: EffectKey, _expiresAtMs: number, _row: unknown, merges: boolean): void {
    this.#tell(`${merges ? "mergeRow" : "putRow"} ${name(key)}`);
  }
  putEnd(_shard: number, key: EffectKey, from: number, to: number): void {
    this.#tell(`putEnd ${name(key)} ${from} ${to}`);
  }
  range(_shard: number, key: EffectKey, from: number, to: number): void {
    this.#tell(`range ${name(key)} ${from} ${to}`);
  }
  rename(_shard: number, to: EffectKey, from: EffectKey): void {
    this.#tell(`rename ${name(from)} ${name(to)}`);
  }
  patch(_shard: number, key: EffectKey): void {
    this.#tell(`patch ${name(key)}`);
  }
  remove(_shard: number, key: EffectKey): void {
    this.#tell(`remove ${name(key)}`);
  }
  expire(_shard: number, key: EffectKey, expiresAtMs: number): void {
    this.#tell(`expire ${name(key)} ${expiresAtMs === 0 ? "never" : "once"}`);
  }
  deadlines(_shard: number, key: EffectKey): void {
    this.#tell(`deadlines ${name(key)}`);
  }
  elements(kind: number, key: EffectKey, count: number): void {
    const what = kind === SET_FIELDS ? "fields" : EFFECT_KINDS[kind]!.name;
    this.#tell(`${what} ${name(key)} ${count}:`);
  }
  field(
    view: DataView,
    start: number,
    end: number,
    expiresAtMs: number,
    valueView: DataView,
    valueStart: number,
    valueEnd: number,
  ): void {
    const moment = expiresAtMs === 0 ? "" : " once";
    this.#tell(`${text(view, start, end)}=${text(valueView, valueStart, valueEnd)}${moment}`);
  }
  fieldInBlock(
    view: DataView,
    start: number,
    end: number,
    expiresAtMs: number,
    _shardNumber: number,
    _firstPage: number,
    lengthBytes: number,
  ): void {
    this.#tell(`${text(view, start, end)}=<${lengthBytes}>${expiresAtMs === 0 ? "" : " once"}`);
  }
  streamRow(name: string): void {
    this.#tell(name);
  }
  namedRow(name: Uint8Array, nameEnd: number): void {
    this.#tell(new TextDecoder().decode(name.subarray(0, nameEnd)));
  }
  fieldName(view: DataView, start: number, end: number): void {
    this.#tell(text(view, start, end));
  }
  numberRange(first: number, last: number): void {
    this.#tell(`${first}-${last}`);
  }
  listElements(_shard: number, key: EffectKey, from: number, count: number): void {
    this.#tell(`setElements ${name(key)} ${from} ${count}`);
  }
  memberScore(view: DataView, start: number, end: number, score: number): void {
    this.#tell(`${text(view, start, end)}=${score}`);
  }
  fieldExpiry(view: DataView, start: number, end: number, expiresAtMs: number): void {
    this.#tell(`${text(view, start, end)} ${expiresAtMs === 0 ? "never" : "once"}`);
  }
  flush(database: number): void {
    this.#tell(`flush ${database}`);
  }
  library(name: Uint8Array, code: Uint8Array): void {
    const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
    this.#tell(`library ${text(name)} ${code.length}`);
  }

  searchIndex(database: number, name: Uint8Array, definition: Uint8Array): void {
    this.#tell(`searchIndex ${database} ${new TextDecoder().decode(name)} ${definition.length}`);
  }

  databases(table: Uint8Array): void {
    this.#tell(`databases ${table.join("")}`);
  }
  fitsRecord(): boolean {
    return true;
  }
  hasSpaceFor(): boolean {
    return true;
  }
  publish(): void {
    if (!this.#isOpen) return;
    this.published++;
    this.#isOpen = false;
    this.lines.push(")");
  }
  admit(): boolean {
    return true;
  }
  admitAdditional(): boolean {
    return true;
  }

  beginAtomic(): boolean {
    return true;
  }

  admitEviction(): boolean {
    return this.admitAdditional();
  }

  evict(shard: number, key: EffectKey): void {
    this.remove(shard, key);
  }

  admitHeld(): boolean {
    return true;
  }

  admitBlocking(): void {}
  isTooLong(): boolean {
    return false;
  }
  rejectionReason(): string | null {
    return this.reason;
  }
  waitForSpace(): Promise<void> {
    return Promise.resolve();
  }
  settle(): void {}

  take(): string {
    const text = this.lines.join(" ").replace(/\s+/g, " ").trim();
    this.lines = [];
    return text;
  }

  #tell(text: string): void {
    if (!this.#isOpen) this.lines.push("(");
    this.#isOpen = true;
    this.lines.push(text);
  }
}

function name(key: EffectKey): string {
  return `${key.database}:${text(key.view, key.start, key.end)}`;
}

function text(view: DataView, start: number, end: number): string {
  return new TextDecoder().decode(
    new Uint8Array(view.buffer, view.byteOffset + start, end - start).slice(),
  );
}

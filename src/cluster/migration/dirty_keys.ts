// Collects the keys of migrating slots that change while the slots are being copied.
import { slotOf, type SlotRange, SLOTS, slotsOf } from "../../bytes/slots.ts";
import { latin1 } from "../../bytes/latin1.ts";
import type { KeyName } from "../../persistence/snapshot_writer.ts";
import { DATABASE, EFFECT_KINDS, FLUSH, KEY, SEARCH_INDEX } from "../../wal/effect_kinds.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import { GROUP_HEAD_BYTES, groupBytes } from "../../wal/record.ts";

const OF_KEY = DATABASE | KEY;

export class DirtyKeys {
  /** A database was flushed, which invalidates the copy. */
  isFlushed = false;
  readonly #isTracked = new Uint8Array(SLOTS);
  /** By database and key, as Latin-1. */
  readonly #keys = new Map<string, KeyName>();

  constructor(slots: readonly SlotRange[]) {
    for (const slot of slotsOf(slots)) this.#isTracked[slot] = 1;
  }

  get count(): number {
    return this.#keys.size;
  }

  has(bytes: Uint8Array, start: number, end: number): boolean {
    return this.#isTracked[slotOf(bytes, start, end)] !== 0;
  }

  /** Adds the keys of the WAL records in `bytes[start..end)`, which include their headers. */
  scan(bytes: Uint8Array, start: number, end: number): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset), reader = new EffectReader(bytes);
    for (let at = start; at < end;) {
      const groupEnd = at + GROUP_HEAD_BYTES +
        groupBytes(view.getInt32(at, true), view.getInt32(at + 4, true));
      for (let effect = at + GROUP_HEAD_BYTES; effect < groupEnd;) {
        effect = reader.next(effect, groupEnd);
        if (effect < 0) throw new Error(`cannot decode a WAL record in the ring: ${reader.error}`);
        this.#addKey(bytes, reader);
      }
      at = start + (groupEnd - start + 7 & ~7);
    }
  }

  /** Returns the keys collected since the last call. */
  take(): KeyName[] {
    const keys = [...this.#keys.values()];
    this.#keys.clear();
    return keys;
  }

  #addKey(bytes: Uint8Array, { kind, database, keyStart, keyEnd }: EffectReader): void {
    if (kind === FLUSH) this.isFlushed = true;
    const isOfKey = (EFFECT_KINDS[kind]!.parts & OF_KEY) === OF_KEY && kind !== SEARCH_INDEX;
    if (!isOfKey || !this.has(bytes, keyStart, keyEnd)) return;
    const key = bytes.slice(keyStart, keyEnd);
    this.#keys.set(`${database} ${latin1(key)}`, { database, bytes: key });
  }
}

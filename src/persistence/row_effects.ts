// Writes the rows of a command into its WAL record, where consecutive ones share a block.
import type { CellRow } from "../bytes/row_cells.ts";
import { toWallMs } from "../clock.ts";
import type { EffectKey, RowNames } from "../wal/effects.ts";
import { BLOCK_BYTES } from "../wal/encoding/block_format.ts";
import { BlockWriter, type RowHeader } from "../wal/encoding/block_writer.ts";
import type { EffectWriter } from "../wal/encoding/effect_writer.ts";

export class RowEffects {
  readonly #out: EffectWriter;
  readonly #writer: BlockWriter;
  readonly #header: RowHeader;
  #names!: RowNames;
  /** The length of the record after the last row, or −1. The block is open until that changes. */
  #blockEnd = -1;

  constructor(out: EffectWriter) {
    this.#out = out;
    this.#writer = new BlockWriter(out, toWallMs);
    this.#header = { view: out.view, keyStart: 0, keyEnd: 0, expiresAtMs: 0, merges: false };
  }

  /** The following rows must all be in one database. */
  begin(names: RowNames): void {
    this.#names = names;
    this.endBlock();
  }

  /** Call it before the record is published or rewritten. */
  endBlock(): void {
    this.#blockEnd = -1;
  }

  add(key: EffectKey, expiresAtMs: number, row: CellRow, merges: boolean): void {
    const writer = this.#writer;
    const header = this.#header;
    if (this.#out.length !== this.#blockEnd || writer.bytes >= BLOCK_BYTES) {
      const { count, view, offsets, lengths } = this.#names;
      writer.begin(key.database, count, 0);
      for (let i = 0; i < count; i++) {
        writer.addName(view, offsets[i] * 4, offsets[i] * 4 + lengths[i]);
      }
    }
    header.view = key.view;
    header.keyStart = key.start;
    header.keyEnd = key.end;
    header.expiresAtMs = expiresAtMs;
    header.merges = merges;
    writer.addRow(header, row);
    this.#blockEnd = this.#out.length;
  }
}

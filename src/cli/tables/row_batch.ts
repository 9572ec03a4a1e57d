// The keys and columns of one call of HSETROWS or HROWS.
import type { Words } from "../transfer/log_reader.ts";
import type { Cells } from "./cells.ts";

export class RowBatch {
  constructor(readonly keys: Cells, readonly columns: readonly Cells[] = []) {}

  get count(): number {
    return this.keys.count;
  }

  get bytes(): number {
    return this.columns.reduce((sum, cells) => sum + cells.length, this.keys.length);
  }

  /** Returns the rows for which `isSelected` is true. */
  filter(isSelected: (row: number) => boolean): RowBatch {
    const rows: number[] = [];
    for (let row = 0; row < this.count; row++) if (isSelected(row)) rows.push(row);
    if (rows.length === this.count) return this;
    const indexes = new Int32Array(rows);
    const columns = this.columns.map((cells) => cells.select(indexes));
    return new RowBatch(this.keys.select(indexes), columns);
  }

  /** Returns the command that writes the columns as the fields `names`. */
  writeCommand(names: readonly string[], options: readonly string[]): Words {
    const fields = this.columns.flatMap((cells, i) => [names[i], cells.format, cells.encoded]);
    return this.#command("HSETROWS", [...options, "FIELDS", String(names.length), ...fields]);
  }

  /** Returns the command that reads the fields `names`, row by row. */
  readCommand(names: readonly string[]): Words {
    return this.#command("HROWS", ["FIELDS", String(names.length), ...names]);
  }

  #command(name: string, rest: Words): Words {
    const words: (string | Uint8Array)[] = [name, String(this.count)];
    for (let row = 0; row < this.count; row++) words.push(this.keys.bytesOf(row));
    return words.concat(rest);
  }
}

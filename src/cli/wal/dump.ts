// `mayfly wal dump`: prints a data directory's effects as JSON lines, in recovery order.
import { writeEffectLine } from "../../wal/text/effect_lines.ts";
import { EffectReader } from "../../wal/encoding/effect_reader.ts";
import type { RecordTarget } from "../../wal/files/frame_records.ts";
import { recover } from "../../wal/recovery/recovery.ts";
import { sequenceOfName } from "../../wal/files/segment.ts";
import { ToolFailure, type ToolOutput } from "../tool_failure.ts";
import { byteProgress, bytesOf, EXIT_CORRUPT, EXIT_TORN, openStopped } from "./directory.ts";
import { TABLE_FILES } from "./table_files.ts";
import { tornText } from "./verify.ts";

const FLUSH_CHARS = 65_536;

/** Prints all effects up to the first corruption. Fails on a torn write or corruption. */
export function walDump(path: string, { progress, warn }: ToolOutput): void {
  using directory = openStopped(path);
  const { disk, snapshots, tableFiles } = directory;
  if (tableFiles.length > 0) {
    warn(`the dump names the tables' files, but lacks their rows: keep ${path}/${TABLE_FILES}`);
  }
  const from = snapshots.length === 0 ? 0 : sequenceOfName(snapshots.at(-1)!, "snapshot")!;
  const allBytes = bytesOf(directory);
  // If the output goes to the terminal, the output itself shows the progress.
  const show = byteProgress(Deno.stdout.isTerminal() ? null : progress, "dumping", allBytes);
  const lines = new EffectLines(from);
  const result = recover(disk, lines, show);
  lines.flush();
  show(allBytes);
  if ("error" in result) {
    throw result.isNewer ? new Error(result.error) : new ToolFailure(EXIT_CORRUPT, result.error);
  }
  const { cut } = result.ok;
  if (cut !== null) throw new ToolFailure(EXIT_TORN, tornText(path, cut));
}

/** Prints WAL records as lines. Write errors propagate, so a partial dump cannot look complete. */
class EffectLines implements RecordTarget {
  readonly #from: number;
  #text = "";
  #bytes: Uint8Array = new Uint8Array(0);
  #reader = new EffectReader(this.#bytes);

  constructor(from: number) {
    this.#from = from;
  }

  take(
    bytes: Uint8Array,
    _view: DataView,
    start: number,
    end: number,
    sequence: number,
  ): string | null {
    // A segment may start with records that the snapshot already covers.
    if (sequence !== 0 && sequence < this.#from) return null;
    if (bytes !== this.#bytes) this.#reader = new EffectReader(this.#bytes = bytes);
    for (let at = start; at < end;) {
      at = this.#reader.next(at, end);
      if (at < 0) return this.#reader.error;
      writeEffectLine(this.#reader, bytes, sequence, this.#write);
    }
    return null;
  }

  flush(): void {
    let rest = new TextEncoder().encode(this.#text);
    this.#text = "";
    while (rest.length > 0) rest = rest.subarray(Deno.stdout.writeSync(rest));
  }

  readonly #write = (text: string): void => {
    this.#text += text;
    if (this.#text.length >= FLUSH_CHARS) this.flush();
  };
}

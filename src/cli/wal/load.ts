// `mayfly wal load`: builds a new data directory from the output of `mayfly wal dump`.
//
// Lines with sequence 0 become the snapshot, and each other sequence number becomes one record. The
// numbers must not decrease, and gaps are closed. After a snapshot, the first number is at least 2.
// A line may have 500 MiB, and a record 1 GiB. Only one record is held in memory.
import { counted } from "../../config/counted.ts";
import { KEY_BYTES_BOUND, VALUE_BYTES_BOUND } from "../../config/flags.ts";
import { EFFECT_LINE_BYTES_MAX, SNAPSHOT_FRAME_BYTES, TEXT_GROUP_BYTES_MAX } from "../../limits.ts";
import { DEADLINES, REMOVE_FIELDS } from "../../wal/effect_kinds.ts";
import { KIND_AT } from "../../wal/record.ts";
import { DirectoryWriter, type DirectoryWritten } from "../../wal/files/directory_writer.ts";
import { readEffectLine } from "../../wal/text/effect_lines.ts";
import { EffectWriter } from "../../wal/encoding/effect_writer.ts";
import { NamedFiles, TABLE_FILES } from "./table_files.ts";
import { LineError, textLines } from "./text_lines.ts";
import type { ToolOutput } from "../tool_failure.ts";
import { byteProgress, openEmpty } from "./directory.ts";

/** The highest limits that a server can be configured with. */
const LIMITS = {
  keyBytesMax: KEY_BYTES_BOUND,
  valueBytesMax: VALUE_BYTES_BOUND,
  elementNameBytesMax: VALUE_BYTES_BOUND,
};
const STANDARD_INPUT = "-";
/**
 * The effects of a snapshot that change the key before them. They cannot start a frame, because
 * frames are loaded in any order.
 */
const CONTINUING_KINDS: readonly number[] = [REMOVE_FIELDS, DEADLINES];

/** Loads `source` (`-` is standard input). On an invalid line, removes its output and throws. */
export function walLoad(source: string, path: string, output: ToolOutput): void {
  const file = source === STANDARD_INPUT ? Deno.stdin : openSource(source);
  try {
    const allBytes = source === STANDARD_INPUT ? Infinity : Deno.statSync(source).size;
    const progress = byteProgress(
      allBytes === Infinity ? null : output.progress,
      "loading",
      allBytes,
    );
    using directory = openEmpty(path);
    const serverId = crypto.getRandomValues(new Uint8Array(16));
    const writer = new DirectoryWriter({ disk: directory.disk, serverId });
    const loader = new LineLoader(writer);
    let written: DirectoryWritten;
    try {
      loader.run((into) => file.readSync(into), progress);
      written = writer.finish();
    } catch (error) {
      writer.abandon();
      if (!(error instanceof LineError)) throw error;
      throw new Error(`${source}, line ${error.lineNumber}: ${error.message}`);
    } finally {
      progress(allBytes);
    }
    const { files, records, snapshotRecords, nextSequence } = written;
    const log = `${counted(records, "WAL record")}` +
      (snapshotRecords > 0 ? " after a snapshot" : "");
    output.print(
      `${path}: ${counted(files.length, "file")}, ${log}, next sequence ${nextSequence}\n`,
    );
    if (loader.named.files.length > 0) {
      output.warn(
        `${path} lacks the rows of its tables: before you start a server on it, copy ` +
          `${TABLE_FILES} into it from the directory that was dumped`,
      );
    }
  } finally {
    if (file !== Deno.stdin) file.close();
  }
}

function openSource(path: string): Deno.FsFile {
  try {
    const file = Deno.openSync(path, { read: true });
    if (!file.statSync().isDirectory) return file;
    file.close();
  } catch (error) {
    throw new Error(`${path} cannot be read: ${(error as Error).message}`);
  }
  throw new Error(`${path} cannot be read: it is a directory`);
}

/** Combines lines with the same sequence number into a WAL record. Renumbers to close gaps. */
class LineLoader {
  readonly named: NamedFiles = new NamedFiles();
  readonly #writer: DirectoryWriter;
  #effects = new EffectWriter(65_536);
  /** The sequence number of the buffered effects, or 0 for those of the snapshot. */
  #sequence = 0;

  constructor(writer: DirectoryWriter) {
    this.#writer = writer;
  }

  run(read: (into: Uint8Array) => number | null, progress: (doneBytes: number) => void): void {
    for (const { text, number, endBytes } of textLines(read, EFFECT_LINE_BYTES_MAX)) {
      if (text.trim() !== "") this.#take(text, number);
      progress(endBytes);
    }
    this.#flush();
  }

  #take(text: string, number: number): void {
    const effects = this.#effects, before = effects.length;
    const sequence = readEffectLine(text, effects, LIMITS);
    if (typeof sequence === "string") throw new LineError(number, sequence);
    if (sequence < this.#sequence) {
      throw new LineError(number, `sequence ${sequence} comes after ${this.#sequence}`);
    }
    const startsFrame = sequence === 0 && before >= SNAPSHOT_FRAME_BYTES &&
      !CONTINUING_KINDS.includes(effects.bytes[before + KIND_AT]);
    if (sequence !== this.#sequence || startsFrame) {
      const own = effects.bytes.slice(before, effects.length);
      effects.length = before;
      this.#flush();
      if (this.#sequence === 0 && sequence !== 0) this.#writer.beginLog(sequence);
      this.#sequence = sequence;
      effects.reserve(own.length);
      effects.raw(own);
    }
    if (effects.length > TEXT_GROUP_BYTES_MAX) {
      throw new LineError(number, `its record is longer than ${TEXT_GROUP_BYTES_MAX} bytes`);
    }
  }

  #flush(): void {
    const effects = this.#effects;
    if (effects.length === 0) return;
    const bytes = effects.bytes.subarray(0, effects.length);
    this.named.follow(effects.bytes, 0, effects.length);
    if (this.#sequence === 0) this.#writer.snapshotRecord(bytes);
    else this.#writer.record(bytes);
    effects.length = 0;
  }
}

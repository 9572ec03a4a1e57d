// A large collection in an RDB file, which is decoded one run of elements at a time.
import { dataViewOf } from "../bytes/pooled_arrays.ts";
import { WORD_PADDING_BYTES } from "../limits.ts";
import {
  collectionOf,
  CORRUPT_VALUE,
  type Element,
  type LocalCollection,
  UnreadableValue,
} from "./collection.ts";
import type { ElementRun, ValueLayout } from "./file_reader.ts";
import { RDB_VERSION, readValue } from "./payload.ts";
import { RdbReader } from "./reader.ts";
import { isStreamType, readStreamState } from "./stream.ts";
import { PackedEntries } from "./stream_nodes.ts";
import { RdbWriter } from "./writer.ts";

/** Returns the bytes `[start, end)` of a file. */
export type ReadRange = (start: number, end: number) => Uint8Array;

/** Opens a value that `RdbFileReader` has not buffered. Throws an UnreadableValue if it is corrupt. */
export function fileCollection(
  { type, start, headBytes, runs, end }: ValueLayout,
  read: ReadRange,
): LocalCollection {
  if (isStreamType(type)) {
    return {
      type: "stream",
      stream: readStreamState(readerOf(read(runs.at(-1)!.end, end)), type, []) ?? failCorrupt(),
      pages: () => runs.values().map((run) => entriesOf(read(run.start, run.end), run.count)),
    };
  }
  const head = read(start, start + headBytes), writer = new RdbWriter();
  /** Decodes a run as if it were the whole value. */
  const decode = (run: ElementRun): LocalCollection => {
    writer.clear();
    writer.raw(head);
    writer.length(run.count);
    writer.raw(read(run.start, run.end));
    const reader = readerOf(writer.finish(WORD_PADDING_BYTES), WORD_PADDING_BYTES);
    return collectionOf(readValue(reader, type, RDB_VERSION) ?? failCorrupt())!;
  };
  return {
    type: decode(runs[0]).type,
    pages: () => runs.values().flatMap((run) => decode(run).pages()),
  };
}

function* entriesOf(nodes: Uint8Array, count: number): Generator<Element> {
  const entries = new PackedEntries(readerOf(nodes), count);
  yield* entries;
  if (!entries.isComplete) failCorrupt();
}

function readerOf(bytes: Uint8Array, paddingBytes = 0): RdbReader {
  return new RdbReader(dataViewOf(bytes), 0, bytes.length - paddingBytes, Infinity);
}

function failCorrupt(): never {
  throw new UnreadableValue(CORRUPT_VALUE);
}

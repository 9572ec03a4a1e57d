// Reading and writing a stream ID as four words of a record or row.
import type { StreamId } from "../../bytes/stream_id.ts";

export function readId(into: StreamId, i32: Int32Array, word: number): StreamId {
  return into.set(i32[word] >>> 0, i32[word + 1] >>> 0, i32[word + 2] >>> 0, i32[word + 3] >>> 0);
}

export function writeId(id: StreamId, i32: Int32Array, word: number): void {
  i32[word] = id.msHigh;
  i32[word + 1] = id.msLow;
  i32[word + 2] = id.seqHigh;
  i32[word + 3] = id.seqLow;
}

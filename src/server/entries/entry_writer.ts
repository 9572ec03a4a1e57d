// Collects the replies of an `EntryTask`, and copies each value once, into the task's memory.
import { copyPiece, type PiecewiseBytes } from "../../bytes/piecewise_bytes.ts";
import { copyOut } from "../../bytes/shared_copy.ts";
import { ONLY_PRIMARY, SLOT_NOT_SERVED } from "../../protocol/error_replies.ts";
import { ErrorValue, SourceValue, ValueWriter } from "../../protocol/value_writer.ts";
import type { Bytes, EntryReply, EntryTask } from "./entry_task.ts";

export class EntryWriter extends ValueWriter {
  space: EntryTask["space"];
  /** The memory of discarded values, which the repeated reads use again. */
  readonly #spares: Bytes[] = [];
  #countAtMark = 0;
  #leftBytesAtMark = 0;

  override mark(): void {
    super.mark();
    this.#countAtMark = this.values.length;
    if (this.space !== undefined) this.#leftBytesAtMark = this.space.leftBytes;
  }

  override rewind(): void {
    for (let i = this.#countAtMark; i < this.values.length; i++) {
      const value = this.values[i];
      if (value instanceof Uint8Array) this.#spares.push(value);
    }
    super.rewind();
    if (this.space !== undefined) this.space.leftBytes = this.#leftBytesAtMark;
  }

  override bulk(bytes: Uint8Array, start: number, end: number): void {
    // A torn read may pass an invalid range. Its reply is discarded later.
    const to = this.#allocate(Math.min(end, bytes.length) - start);
    if (typeof to !== "number") copyOut(bytes, start, to.length, to, 0);
    this.values.push(to);
  }

  override bulkPieces(from: PiecewiseBytes, start: number, end: number): void {
    this.values.push(this.#copy(from, start, end));
  }

  /** Moves the batch's replies to `replies`. No lock may be held, because this unpins values. */
  moveTo(replies: EntryReply[]): void {
    for (const value of this.take()) {
      if (value instanceof SourceValue) {
        replies.push(this.#copy(value.source, 0, value.source.lengthBytes));
        value.source.release();
      } else if (value instanceof ErrorValue) replies.push(replyForError(value.text));
      // STRLEN replies 0 for a missing key.
      else replies.push(value === 0 ? null : value as EntryReply);
    }
    if (this.#spares.length > 0) this.#spares.length = 0;
  }

  #copy(from: PiecewiseBytes, start: number, end: number): Bytes | number {
    const to = this.#allocate(end - start);
    if (typeof to === "number") return to;
    for (let at = 0; at < to.length;) at += copyPiece(from, start + at, to.length - at, to, at);
    return to;
  }

  /** Returns the memory for a value, or only its length if it does not fit. */
  #allocate(lengthBytes: number): Bytes | number {
    const space = this.space!;
    space.leftBytes -= lengthBytes;
    if (space.leftBytes < 0 || lengthBytes < 0) return lengthBytes;
    const spares = this.#spares;
    for (let i = 0; i < spares.length; i++) {
      if (spares[i].length === lengthBytes) return spares.splice(i, 1)[0];
    }
    return space.memory.allocate(lengthBytes);
  }
}

export function replyForError(text: string): "moved" | "failed" {
  const isMoved = /^(?:MOVED|READONLY) /.test(text) || text === ONLY_PRIMARY;
  return isMoved || text === SLOT_NOT_SERVED ? "moved" : "failed";
}

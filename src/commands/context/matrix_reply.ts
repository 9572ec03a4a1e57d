// The reply of VECGET and HMATRIX: rows of equal length in one string, and a status byte for each.
import { freeIfLarge } from "../../bytes/mapped_bytes.ts";
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { CommandContext } from "./context.ts";
import { UNCOUNTED_REPLY_BYTES_MAX } from "./reply_memory.ts";
import { ReservedReply } from "./reserved_reply.ts";

/** The values of a status byte. */
export const MISSING = 0;
export const FOUND = 1;
export const UNREADABLE = 2;

const NO_BYTES = new Uint8Array(0);

export class MatrixReply extends ReservedReply {
  /** Both are empty until `allocate()` has succeeded, and then zero. */
  rows: Uint8Array<ArrayBuffer> = NO_BYTES;
  statuses: Uint8Array<ArrayBuffer> = NO_BYTES;

  constructor(
    c: CommandContext,
    readonly rowCount: number,
    readonly rowBytes: number,
    argumentBytes: number,
  ) {
    super(c, argumentBytes);
  }

  /** Waits for the reply's memory, and allocates it once. Returns null, or the error to reply with. */
  *allocate(): WaitingWork<string | null> {
    const error = yield* this.reserve(this.rowCount * (this.rowBytes + 1));
    if (error !== null || this.statuses !== NO_BYTES) return error;
    this.rows = pooledBytes(this.rowCount * this.rowBytes);
    this.statuses = pooledBytes(this.rowCount);
    return null;
  }

  protected write(reply: ReplyWriter): void {
    const { rows, statuses } = this;
    const isCopied = rows.length <= UNCOUNTED_REPLY_BYTES_MAX;
    reply.array(2);
    if (isCopied) reply.bulk(rows, 0, rows.length);
    else reply.bulkSource(this.source(rows, rows.length));
    reply.bulk(statuses, 0, statuses.length);
    if (isCopied) this.release();
  }

  protected free(): void {
    freeIfLarge(this.rows);
  }
}

// Counts the rows of an Arrow IPC stream from its messages' headers, which Message.fbs defines.
import { ByteBuffer } from "flatbuffers";
import { joinPieces, type PiecewiseBytes } from "../../../bytes/piecewise_bytes.ts";
import {
  BATCH_HEADER,
  FIELD,
  fieldAt,
  PREFIX_BYTES,
} from "../../../commands/tables/arrow_messages.ts";

/** The stream must be well formed. */
export function arrowRowCount(stream: PiecewiseBytes): number {
  let count = 0;
  let at = 0;
  while (true) {
    const length = new ByteBuffer(joinPieces(stream, at, PREFIX_BYTES)).readInt32(4);
    if (length === 0) return count;
    const buffer = new ByteBuffer(joinPieces(stream, at + PREFIX_BYTES, length));
    const message = buffer.__indirect(0);
    if (buffer.readUint8(fieldAt(buffer, message, FIELD.headerType)) === BATCH_HEADER) {
      const batch = buffer.__indirect(fieldAt(buffer, message, FIELD.header));
      count += Number(buffer.readInt64(fieldAt(buffer, batch, FIELD.rowCount)));
    }
    at += PREFIX_BYTES + length +
      Number(buffer.readInt64(fieldAt(buffer, message, FIELD.bodyBytes)));
  }
}

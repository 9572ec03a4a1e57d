// Counts the rows of an Arrow IPC stream from its messages' headers, which Message.fbs defines.
import { joinPieces, type PiecewiseBytes } from "../../../bytes/piecewise_bytes.ts";

/** The continuation and the length that precede a message. */
const PREFIX_BYTES = 8;
/** The fields of the tables `Message` and `RecordBatch`. */
const FIELD = { headerType: 1, header: 2, bodyLength: 3, rowCount: 0 } as const;
const BATCH_HEADER = 3;

/** The stream must be well formed. */
export function arrowRowCount(stream: PiecewiseBytes): number {
  const viewAt = (start: number, length: number): DataView => {
    const { buffer, byteOffset } = joinPieces(stream, start, length);
    return new DataView(buffer, byteOffset, length);
  };
  let count = 0;
  let at = 0;
  while (true) {
    const length = viewAt(at, PREFIX_BYTES).getInt32(4, true);
    if (length === 0) return count;
    const view = viewAt(at + PREFIX_BYTES, length);
    const message = view.getInt32(0, true);
    if (view.getUint8(fieldAt(view, message, FIELD.headerType)) === BATCH_HEADER) {
      const header = fieldAt(view, message, FIELD.header);
      count += longOf(view, header + view.getInt32(header, true), FIELD.rowCount);
    }
    at += PREFIX_BYTES + length + longOf(view, message, FIELD.bodyLength);
  }
}

/** Returns the offset of a field of a FlatBuffers table that has it. */
function fieldAt(view: DataView, table: number, field: number): number {
  const layout = table - view.getInt32(table, true);
  return table + view.getUint16(layout + 4 + 2 * field, true);
}

function longOf(view: DataView, table: number, field: number): number {
  return Number(view.getBigInt64(fieldAt(view, table, field), true));
}

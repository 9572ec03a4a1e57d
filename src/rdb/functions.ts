// The payload of FUNCTION DUMP and FUNCTION RESTORE: the code of all libraries, with the same
// footer as DUMP.
import { dataViewOf } from "../bytes/pooled_arrays.ts";
import { FOOTER_BYTES, isFooterValid } from "./footer.ts";
import { RDB_VERSION, withFooter, WRONG_PAYLOAD } from "./payload.ts";
import { RdbReader } from "./reader.ts";
import { RdbWriter } from "./writer.ts";
import { RESTORED_LIBRARIES_BYTES_MAX, RESTORED_LIBRARIES_MAX } from "../limits.ts";

export { WRONG_PAYLOAD };

/** The opcode before each library's code. */
const LIBRARY = 245;
/** The opcode that Redis 7.0's release candidates used, with a different layout. */
const OLD_LIBRARY = 246;

export function functionsPayload(codes: readonly Uint8Array[]): Uint8Array {
  const writer = new RdbWriter();
  for (const code of codes) {
    writer.byte(LIBRARY);
    writer.string(code, 0, code.length);
  }
  return withFooter(writer, RDB_VERSION);
}

/** Returns the code of each library, or an error message. */
export function readFunctions(
  payload: Uint8Array,
  unpackedBytesMax: number,
): readonly Uint8Array[] | string {
  const end = payload.length - FOOTER_BYTES, codes: Uint8Array[] = [];
  if (end < 0 || !isFooterValid(payload, 0, end)) return WRONG_PAYLOAD;
  const bytesMax = Math.min(unpackedBytesMax, RESTORED_LIBRARIES_BYTES_MAX);
  const reader = new RdbReader(dataViewOf(payload), 0, end, bytesMax);
  while (reader.at < end) {
    const type = payload[reader.at++];
    if (type === OLD_LIBRARY) return "Pre-release function format not supported";
    if (type !== LIBRARY) return "given type is not a function";
    if (codes.length === RESTORED_LIBRARIES_MAX) {
      return `the payload has more than ${RESTORED_LIBRARIES_MAX} libraries`;
    }
    const code = reader.string();
    if (code === null) return "Failed loading library code";
    codes.push(code.slice());
  }
  return codes;
}

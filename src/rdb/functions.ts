// What FUNCTION DUMP gives and FUNCTION RESTORE takes: the code of all libraries, with version and checksum as DUMP has them.
import { openPayload, RDB_VERSION, sealed, WRONG_PAYLOAD } from "./payload.ts";
import { RdbReader } from "./reader.ts";
import { RdbWriter } from "./writer.ts";
import { RESTORED_LIBRARIES_BYTES_MAX, RESTORED_LIBRARIES_MAX } from "../limits.ts";

export { WRONG_PAYLOAD };

/** Before the code of each library. */
const LIBRARY = 245;
/** The same of release candidates, with more than the code. */
const OLD_LIBRARY = 246;

export function functionsPayload(codes: readonly Uint8Array[]): Uint8Array {
  const writer = new RdbWriter();
  for (const code of codes) {
    writer.byte(LIBRARY);
    writer.string(code, 0, code.length);
  }
  return sealed(writer, RDB_VERSION);
}

/** The code of each library, or what is wrong with the payload. */
export function readFunctions(
  payload: Uint8Array,
  unpackedBytesMax: number,
): readonly Uint8Array[] | string {
  const opened = openPayload(payload);
  if (opened === null) return WRONG_PAYLOAD;
  const { view, end } = opened, codes: Uint8Array[] = [];
  const reader = new RdbReader(
    view,
    0,
    end,
    Math.min(unpackedBytesMax, RESTORED_LIBRARIES_BYTES_MAX),
  );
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

// The parser for one RESP request: `*<n>` followed by n bulk strings.
import { findByte } from "./byte_search.ts";
import { parseInteger } from "../bytes/number_format.ts";
import { type ParseLimits, type RequestBatch, STYLE_RESP } from "./request_batch.ts";

const CR = 13;
const LF = 10;
const ZERO = 48;
const DOLLAR = 36;
/** `\r\n` as a little-endian 16-bit value. */
const CRLF = 0x0a0d;
/** The length of the shortest bulk string, `$0\r\n\r\n`. */
const BULK_BYTES_MIN = 6;
/**
 * An incomplete request with fewer arguments than this is parsed again after every read, which
 * costs no more than the read itself. With more, the parser waits until a larger part has arrived.
 */
const REPARSED_ARGUMENTS_MAX = 1024;

/** Redis's limits for unauthenticated clients. */
const UNAUTHENTICATED_ARGUMENTS_MAX = 10;
const UNAUTHENTICATED_BULK_BYTES_MAX = 16_384;

/** Negative results of the functions that parse lengths. */
const LENGTH_NEGATIVE = -1;
const LENGTH_INCOMPLETE = -2;
const LENGTH_TOO_LONG = -3;
const LENGTH_INVALID = -4;
const LENGTH_FAILED = -5;

/** The offset after the header that `readLength()` parsed last. A global avoids a result object. */
let lengthEnd = 0;

/**
 * Parses the request that begins with `*` at `from`, and returns the offset after it. Returns 0 and
 * sets `batch.neededBytes` if it is incomplete. Returns −1 and sets `batch.error` for a protocol
 * error. May load up to 4 bytes past `to`, but never relies on them.
 */
export function parseResp(
  batch: RequestBatch,
  from: number,
  to: number,
  limits: ParseLimits,
): number {
  const view = batch.view;
  // Fast path: `*d\r\n` in one load.
  let word = view.getInt32(from, true);
  let count = (word & 0xffff00ff) === 0x0a0d002a ? ((word >> 8) & 0xff) - ZERO : 0;
  let position = from + 4;
  if (count < 1 || count > 9 || position > to || count > limits.argumentsMax) {
    count = readCount(batch, from, to, limits);
    if (count === LENGTH_INCOMPLETE) return needMore(batch, from, to, to, 0, 0);
    if (count === LENGTH_FAILED) return -1;
    position = lengthEnd;
    if (count <= 0) return position;
  }

  const first = batch.argCount;
  if (first + count > batch.argStart.length) {
    // Reserve only what the received bytes can fill, so that a large count alone costs no memory.
    const complete = Math.floor((to - position) / BULK_BYTES_MIN) + 1;
    batch.reserveArguments(first + Math.min(count, complete));
  }
  const argStart = batch.argStart;
  const argEnd = batch.argEnd;
  const stagedAt = batch.stagedAt;
  const bulkBytesMax = limits.authenticated
    ? limits.bulkBytesMax
    : Math.min(limits.bulkBytesMax, UNAUTHENTICATED_BULK_BYTES_MAX);
  let staged = -1;

  for (let i = 0; i < count; i++) {
    // Fast path: `$d\r\n` and `$dd\r\n` in one load, which covers nearly all keys and many values.
    word = view.getInt32(position, true);
    const tens = ((word >> 8) & 0xff) - ZERO;
    let length = -1;
    let start = position + 4;
    if ((word & 0xffff00ff) === 0x0a0d0024) {
      if (tens >= 0 && tens <= 9) length = tens;
    } else if ((word & 0xff0000ff) === 0x0d000024 && view.getUint8(start) === LF) {
      const ones = ((word >> 16) & 0xff) - ZERO;
      if (tens >= 1 && tens <= 9 && ones >= 0 && ones <= 9) {
        length = tens * 10 + ones;
        start++;
      }
    }
    if (length < 0 || start > to) {
      length = readBulkLength(batch, position, to, limits);
      if (length === LENGTH_INCOMPLETE) {
        return needMore(batch, from, to, position, i, count - i);
      }
      if (length === LENGTH_FAILED) return -1;
      start = lengthEnd;
    }
    if (length > bulkBytesMax) {
      return fail(
        batch,
        length > limits.bulkBytesMax
          ? `argument of ${length} bytes is too long: at most ${limits.bulkBytesMax} ` +
            "(--max-value-bytes, proto-max-bulk-len)"
          : `unauthenticated bulk length: at most ${bulkBytesMax} bytes before AUTH`,
      );
    }

    const isStaged = start === stagedAt;
    const end = isStaged ? start : start + length;
    if (end + 2 > to) {
      if (!isStaged && end > to && length >= limits.outOfLineBytesMin) {
        batch.openBulkArgument = i;
        batch.openBulkStart = start;
        batch.openBulkBytes = length;
      }
      return needMore(batch, from, to, end + 2, i, count - i - 1);
    }
    if (view.getUint16(end, true) !== CRLF) return fail(batch, "expected CRLF after bulk");
    if (isStaged) staged = first + i;
    argStart[first + i] = start;
    argEnd[first + i] = end;
    position = end + 2;
  }

  const command = batch.commandCount;
  batch.commandStyle[command] = STYLE_RESP;
  batch.argCount = first + count;
  batch.commandArg[command + 1] = first + count;
  batch.commandCount = command + 1;
  if (staged >= 0) batch.stagedArg = staged;
  return position;
}

/** The slow path for the count after `*`. An empty request yields 0 or LENGTH_NEGATIVE. */
function readCount(batch: RequestBatch, from: number, to: number, limits: ParseLimits): number {
  const count = readLength(batch.bytes, from, to, limits.inlineBytesMax);
  if (count === LENGTH_INCOMPLETE || count === LENGTH_NEGATIVE) return count;
  if (count === LENGTH_TOO_LONG) failLength(batch, "too big mbulk count string");
  else if (count < 0) failLength(batch, "invalid multibulk length");
  else if (count > limits.argumentsMax) {
    failLength(
      batch,
      `too many arguments: ${count}, at most ${limits.argumentsMax} in a request`,
    );
  } else if (count > UNAUTHENTICATED_ARGUMENTS_MAX && !limits.authenticated) {
    const argumentsMax = UNAUTHENTICATED_ARGUMENTS_MAX;
    failLength(
      batch,
      `unauthenticated multibulk length: at most ${argumentsMax} arguments before AUTH`,
    );
  } else return count;
  return LENGTH_FAILED;
}

/** The slow path for the length after `$`: more than two digits, incomplete, or malformed. */
function readBulkLength(
  batch: RequestBatch,
  from: number,
  to: number,
  limits: ParseLimits,
): number {
  if (from >= to) return LENGTH_INCOMPLETE;
  const bytes = batch.bytes;
  if (bytes[from] !== DOLLAR) {
    return failLength(batch, `expected '$', got '${printable(bytes[from])}'`);
  }
  const length = readLength(bytes, from, to, limits.inlineBytesMax);
  if (length >= 0 || length === LENGTH_INCOMPLETE) return length;
  return failLength(
    batch,
    length === LENGTH_TOO_LONG ? "too big bulk count string" : "invalid bulk length",
  );
}

/**
 * Parses the number between the type byte at `from` and CRLF, and sets `lengthEnd`. Returns the
 * number or a LENGTH_ code. A line over the limit is an error even if its CRLF has arrived, so the
 * result does not depend on how the input was split.
 */
function readLength(bytes: Uint8Array, from: number, to: number, lineBytesMax: number): number {
  const lineMax = Math.min(to, from + lineBytesMax + 1);
  const end = findByte(bytes, CR, from + 1, lineMax);
  if (end < 0) return to - from > lineBytesMax ? LENGTH_TOO_LONG : LENGTH_INCOMPLETE;
  if (end + 2 > to) return LENGTH_INCOMPLETE;
  if (bytes[end + 1] !== LF) return LENGTH_INVALID;
  const value = parseInteger(bytes, from + 1, end);
  if (value !== value) return LENGTH_INVALID;
  lengthEnd = end + 2;
  return value < 0 ? LENGTH_NEGATIVE : value;
}

/**
 * Sets `batch.neededBytes` and returns 0. It asks for the bytes up to `endMin`, and at least one
 * more than are buffered.
 *
 * A request with few arguments asks for no more than that, so that a protocol error is reported as
 * soon as it arrives. With many arguments, it also waits for the minimum size of the `missing`
 * ones, capped at an eighth of what is buffered so that errors are not delayed long. The number of
 * parses is then logarithmic in the request's length.
 */
function needMore(
  batch: RequestBatch,
  from: number,
  to: number,
  endMin: number,
  parsed: number,
  missing: number,
): number {
  let end = Math.max(endMin, to + 1);
  if (parsed >= REPARSED_ARGUMENTS_MAX) {
    end = Math.max(end, Math.min(endMin + BULK_BYTES_MIN * missing, to + ((to - from) >> 3)));
  }
  batch.neededBytes = end - from;
  return 0;
}

function fail(batch: RequestBatch, text: string): number {
  batch.error = text;
  batch.errorStyle = STYLE_RESP;
  return -1;
}

function failLength(batch: RequestBatch, text: string): number {
  fail(batch, text);
  return LENGTH_FAILED;
}

function printable(byte: number): string {
  if (byte >= 32 && byte < 127) return String.fromCharCode(byte);
  return `\\x${byte.toString(16).padStart(2, "0")}`;
}

// The request parser's entry point, which detects the protocol of each request in a batch.
import { findByte } from "./byte_search.ts";
import { splitInline } from "./inline_parser.ts";
import {
  BATCH_ARGUMENTS_SOFT_MAX,
  BATCH_COMMANDS_MAX,
  type ParseLimits,
  type RequestBatch,
  STYLE_INLINE,
  STYLE_TEXT,
} from "./request_batch.ts";
import { parseResp } from "./resp_parser.ts";
import { splitText } from "./text_parser.ts";
import { isBlank } from "./text_words.ts";

/**
 * How to treat a line that is not RESP. With AUTO, a line that ends in CRLF is an inline command,
 * and one that ends in a bare LF uses the text protocol.
 */
export const INLINE_REPLY_AUTO = 0;
export const INLINE_REPLY_RESP = 1;
export const INLINE_REPLY_TEXT = 2;

const STAR = 42;
const LF = 10;
const CR = 13;

/**
 * Parses the complete requests in `batch.bytes[from..to)` until the batch is full, and returns the
 * offset of the first unconsumed byte. The batch must have been reset, and `batch.bytes` must be
 * readable for 8 bytes past `to`. Complete lines may be unescaped in place.
 *
 * If a request is incomplete, `batch.neededBytes` is the number of bytes from the returned offset
 * that must be buffered before another call can progress. Otherwise it is 0, and the next call may
 * follow immediately. If `batch.error` or `batch.closeSilently` is set, the connection closes after
 * the batch's commands have run.
 */
export function parseRequests(
  batch: RequestBatch,
  from: number,
  to: number,
  limits: ParseLimits,
  commandsMax: number = BATCH_COMMANDS_MAX,
): number {
  // Parse one request at a time before AUTH, because the limits for the next request depend on this
  // one's result.
  if (!limits.authenticated) commandsMax = 1;
  let position = from;
  while (
    position < to && batch.commandCount < commandsMax && batch.argCount < BATCH_ARGUMENTS_SOFT_MAX
  ) {
    const next = batch.bytes[position] === STAR
      ? parseResp(batch, position, to, limits)
      : parseLine(batch, position, to, limits);
    if (next <= 0) break;
    position = next;
    if (batch.commandCount > 0) batch.commandEnd[batch.commandCount - 1] = next;
  }
  return position;
}

/**
 * Call with the unconsumed `batch.bytes[0..to)` once the input has ended. Sets `batch.error` if it is
 * a line without a line break. Such a line does not run, because it may have been cut off.
 */
export function parseInputEnd(batch: RequestBatch, to: number, inlineReply: number): void {
  const rest = batch.bytes.subarray(0, to);
  if (rest[0] === STAR || rest.every((byte) => isBlank(byte) || byte === CR)) return;
  batch.error = "the last line has no line break, and was not run";
  const isInline = inlineReply === INLINE_REPLY_AUTO
    ? rest[to - 1] === CR
    : inlineReply === INLINE_REPLY_RESP;
  batch.errorStyle = isInline ? STYLE_INLINE : STYLE_TEXT;
}

/**
 * Parses one line. Returns the offset after it, 0 if it is incomplete, or −1 to close the
 * connection.
 */
function parseLine(batch: RequestBatch, from: number, to: number, limits: ParseLimits): number {
  const bytes = batch.bytes;
  if (to - from >= 5 && isHttpRequest(bytes, from)) {
    batch.closeSilently = true;
    return -1;
  }
  const newline = findByte(bytes, LF, from, Math.min(to, from + limits.inlineBytesMax + 1));
  if (newline < 0) {
    if (to - from > limits.inlineBytesMax) {
      const text = `too big inline request: at most ${limits.inlineBytesMax} bytes in a line`;
      return fail(batch, text, limits.inlineReply);
    }
    batch.neededBytes = to - from + 1;
    return 0;
  }
  const hasCr = newline > from && bytes[newline - 1] === CR;
  const end = hasCr ? newline - 1 : newline;
  const isText = limits.inlineReply === INLINE_REPLY_AUTO
    ? !hasCr
    : limits.inlineReply === INLINE_REPLY_TEXT;
  const count = isText ? splitText(batch, from, end) : splitInline(batch, from, end);
  if (count < 0) return fail(batch, "unbalanced quotes in request", limits.inlineReply);
  if (count > 0) {
    const command = batch.commandCount;
    batch.commandStyle[command] = isText ? STYLE_TEXT : STYLE_INLINE;
    batch.argCount += count;
    batch.commandArg[command + 1] = batch.argCount;
    batch.commandCount = command + 1;
  }
  return newline + 1;
}

/** Whether the line starts with `POST ` or `Host:`, ignoring case. */
function isHttpRequest(bytes: Uint8Array, at: number): boolean {
  const first = bytes[at] | 32;
  if (first !== 112 && first !== 104) return false;
  const last = bytes[at + 4];
  if (
    (bytes[at + 1] | 32) !== 111 || (bytes[at + 2] | 32) !== 115 || (bytes[at + 3] | 32) !== 116
  ) {
    return false;
  }
  return first === 112 ? last === 32 : last === 58;
}

function fail(batch: RequestBatch, text: string, inlineReply: number): number {
  batch.error = text;
  batch.errorStyle = inlineReply === INLINE_REPLY_TEXT ? STYLE_TEXT : STYLE_INLINE;
  return -1;
}

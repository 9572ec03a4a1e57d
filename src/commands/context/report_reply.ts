// Replies that are built in the thread's text buffer.
import { TextBuffer } from "../../bytes/text_buffer.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";

const report = new TextBuffer();

/** Returns the thread's buffer, emptied. Its text is valid until the next call. */
export function beginReport(): TextBuffer {
  return report.clear();
}

/** Replies with a report as a verbatim string, and clears it. */
export function replyReport(reply: ReplyWriter, text: TextBuffer): void {
  // Only RESP3 distinguishes verbatim strings from bulk strings.
  if (reply.isResp3) reply.verbatim(text.toString());
  else reply.bulk(text.bytes, 0, text.length);
  text.clear();
}

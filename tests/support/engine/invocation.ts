// Builds a batch that holds one command, for tests of code that reads arguments.
import { RequestBatch } from "../../../src/protocol/request_batch.ts";

/** The command starts at argument 0. Words are Latin-1. */
export function invocationOf(
  words: readonly string[],
): { batch: RequestBatch; first: 0; argCount: number } {
  const batch = new RequestBatch();
  const bytes = Uint8Array.from(`${words.join("")}        `, (char) => char.charCodeAt(0));
  batch.reset(bytes, new DataView(bytes.buffer));
  batch.reserveArguments(words.length);
  let at = 0;
  words.forEach((word, i) => {
    batch.argStart[i] = at;
    batch.argEnd[i] = at += word.length;
  });
  batch.argCount = batch.commandArg[1] = words.length;
  batch.commandCount = 1;
  return { batch, first: 0, argCount: words.length };
}

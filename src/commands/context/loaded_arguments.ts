// Loads saved arguments into the context as if a client had just sent them.
import type { CommandContext } from "./context.ts";
import { WORD_PADDING_BYTES } from "../../limits.ts";
import { type RequestBatch, STYLE_RESP } from "../../protocol/request_batch.ts";

/** Makes `args`, which start with the name, the only command of `batch`. Does not hash the keys. */
export function loadArguments(
  c: CommandContext,
  batch: RequestBatch,
  args: readonly Uint8Array[],
): void {
  c.batch = fillBatch(batch, args);
  c.first = 0;
  c.argCount = args.length;
}

/** Like `loadArguments()`, for a batch that the engine is going to run. */
export function fillBatch(batch: RequestBatch, args: readonly Uint8Array[]): RequestBatch {
  const bytes = new Uint8Array(args.reduce((sum, { length }) => sum + length, WORD_PADDING_BYTES));
  batch.reset(bytes, new DataView(bytes.buffer));
  batch.reserveArguments(args.length);
  let at = 0;
  for (const [i, arg] of args.entries()) {
    bytes.set(arg, at);
    batch.argStart[i] = at;
    at += arg.length;
    batch.argEnd[i] = at;
    batch.argSlot[i] = 0;
  }
  batch.argCount = args.length;
  batch.commandArg[1] = args.length;
  batch.commandArg[0] = 0;
  batch.commandStyle[0] = STYLE_RESP;
  batch.commandCount = 1;
  return batch;
}

// The wire format of a batch of forwarded commands, and of its reply. A batch goes directly to one
// node, which runs its commands in order and may stop before the last.
//
//   request   the arguments BATCH | int32 `replyBytesMax` · a word for each command | the arguments
//             of all commands
//   word      int32: the number of arguments times 4, plus 2 for RESP2, plus 1 for GLIDE
//   reply     int32 0 · epoch · count · the length of each reply | the replies of the commands that
//             have run. If none has, it is a RESP error instead.
//
// No client can send such a request, because nodes forward only known commands.
import { latin1, latin1Bytes } from "../bytes/latin1.ts";
import type { NodeCommand } from "./node_command.ts";

/** Stands for the epoch of commands during which the primary may have changed. */
export const NO_EPOCH = 0;
const NAME = "BATCH";
const GLIDE = 1;
const RESP2 = 2;
const REPLY_HEADER_BYTES = 12;
const NAME_BYTES = latin1Bytes(NAME);

export type BatchedCommand = Pick<NodeCommand, "args" | "isGlide" | "isResp2">;

export interface CommandBatch {
  readonly commands: readonly BatchedCommand[];
  /** No further command runs once the replies have this size. */
  readonly replyBytesMax: number;
}

export interface BatchReply {
  /** The epoch of the primary that has run the commands, or NO_EPOCH. */
  readonly epoch: number;
  readonly replies: Uint8Array[];
}

export function encodeBatch({ commands, replyBytesMax }: CommandBatch): Uint8Array[] {
  const words = commands.map(({ args, isGlide, isResp2 }) =>
    args.length << 2 | (isResp2 ? RESP2 : 0) | (isGlide ? GLIDE : 0)
  );
  const header = bytesOf([replyBytesMax, ...words]);
  return [NAME_BYTES, header, ...commands.flatMap(({ args }) => args)];
}

/** Returns null if the arguments are those of another request. */
export function decodeBatch(args: readonly Uint8Array[]): CommandBatch | null {
  if (latin1(args[0]) !== NAME) return null;
  const [replyBytesMax, ...words] = wordsOf(args[1]);
  let end = 2;
  const commands = words.map((word) => {
    const start = end;
    end += word >> 2;
    const isGlide = (word & GLIDE) !== 0;
    return { args: args.slice(start, end), isGlide, isResp2: (word & RESP2) !== 0 };
  });
  return { commands, replyBytesMax };
}

/** Returns the parts of the reply. */
export function encodeBatchReply({ epoch, replies }: BatchReply): Uint8Array[] {
  return [bytesOf([0, epoch, replies.length, ...replies.map(({ length }) => length)]), ...replies];
}

/** The replies are views of `message`, which must not be an error. */
export function decodeBatchReply(message: Uint8Array): BatchReply {
  const [, epoch, count] = wordsOf(message.subarray(0, REPLY_HEADER_BYTES));
  let end = REPLY_HEADER_BYTES + 4 * count;
  const replies = wordsOf(message.subarray(REPLY_HEADER_BYTES, end)).map((length) => {
    end += length;
    return message.subarray(end - length, end);
  });
  return { epoch, replies };
}

function bytesOf(words: readonly number[]): Uint8Array {
  return new Uint8Array(Int32Array.from(words).buffer);
}

function wordsOf(bytes: Uint8Array): number[] {
  return [...new Int32Array(bytes.slice().buffer)];
}

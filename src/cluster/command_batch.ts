// The wire format of a batch of forwarded commands, and of its reply. A batch goes directly to one
// node, which runs its commands in order and may stop before the last.
//
//   request   the arguments BATCH | each command, as in `node_command.ts`
//   reply     length-prefixed: the epoch in decimal | the reply of each command that has run
//             or, if none has run, a RESP error
//
// No client can send such a request, because nodes forward only known commands.
import { latin1 } from "../bytes/latin1.ts";
import { joinLengthPrefixed, splitLengthPrefixed } from "../bytes/length_prefixed.ts";
import { decodeCommand, encodeCommand, type NodeCommand } from "./node_command.ts";

/** A batch takes no further command once its arguments, or its replies, have this size. */
export const BATCH_BYTES_MAX = 262_144;
/** Stands for the epoch of commands during which the primary may have changed. */
export const NO_EPOCH = 0;
const NAME = "BATCH";
const encoder = new TextEncoder();

export interface BatchReply {
  /** The epoch of the primary that has run the commands, or NO_EPOCH. */
  readonly epoch: number;
  readonly replies: Uint8Array[];
}

export function encodeBatch(commands: readonly NodeCommand[]): Uint8Array[] {
  return [encoder.encode(NAME), ...commands.map(encodeCommand)];
}

/** Returns null if the arguments are those of another request. */
export function decodeBatch(args: readonly Uint8Array[]): NodeCommand[] | null {
  return latin1(args[0]) === NAME ? args.slice(1).map(decodeCommand) : null;
}

export function encodeBatchReply({ epoch, replies }: BatchReply): Uint8Array {
  return joinLengthPrefixed([encoder.encode(`${epoch}`), ...replies]);
}

/** The replies are views of `message`, which must not be an error. */
export function decodeBatchReply(message: Uint8Array): BatchReply {
  const [epoch, ...replies] = splitLengthPrefixed(message, 0, message.length);
  return { epoch: Number(latin1(epoch)), replies };
}

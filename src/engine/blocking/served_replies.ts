// The replies to served clients, which are collected under the locks and sent after the unlock.
// Equal long replies are kept once, and sent once to each worker.
//
// A message to another worker has 32-bit words, followed by the reply:
//   WAL failure count | number of tickets | ticket ... | reply
import { EqualReplies, isLongReply } from "./equal_replies.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";

/** A reply in RESP3 for some clients of one worker. */
export interface ServedReply {
  readonly bytes: Uint8Array;
  readonly tickets: number[];
  /** The WAL's failure count when the first of the commands ran. */
  readonly failures: number;
}

const HEADER_WORDS = 2;
const NO_REPLY = new Uint8Array(0);

export class ServedReplies {
  /** The replies in the order of their first clients. */
  readonly all: (ServedReply & { readonly worker: number })[] = [];
  readonly #equal = new EqualReplies();
  /** The tickets of each long reply, indexed by worker. */
  #tickets: Map<Uint8Array, number[][]> | null = null;

  /**
   * Takes a client's reply from `out`, which is null if the client is only woken. Returns the
   * reply's length if it is shared with an earlier client, and otherwise 0.
   */
  add(out: ReplyWriter["out"] | null, ticket: number, worker: number, failures: number): number {
    if (out === null || !isLongReply(out)) {
      this.all.push({ bytes: out?.takeBytes() ?? NO_REPLY, tickets: [ticket], failures, worker });
      return 0;
    }
    const bytes = this.#equal.take(out);
    const known = (this.#tickets ??= new Map<Uint8Array, number[][]>()).get(bytes);
    const byWorker = known ?? [], tickets = byWorker[worker] ??= [];
    this.#tickets.set(bytes, byWorker);
    if (tickets.push(ticket) === 1) this.all.push({ bytes, tickets, failures, worker });
    return known === undefined ? 0 : bytes.length;
  }
}

export function encodeServed({ bytes, tickets, failures }: ServedReply): Uint8Array {
  const words = [failures, tickets.length, ...tickets];
  const message = new Uint8Array(4 * words.length + bytes.length);
  new Int32Array(message.buffer, 0, words.length).set(words);
  message.set(bytes, 4 * words.length);
  return message;
}

/** Decodes a message that starts at the beginning of its buffer. */
export function decodeServed(message: Uint8Array): ServedReply {
  const [failures, count] = new Int32Array(message.buffer, 0, HEADER_WORDS);
  const tickets = [...new Int32Array(message.buffer, 4 * HEADER_WORDS, count)];
  return { bytes: message.subarray(4 * (HEADER_WORDS + count)), tickets, failures };
}

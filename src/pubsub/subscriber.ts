// One client's subscriptions, and the messages that are about to be sent to it.
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import type { Session, SessionSubscriptions } from "../session.ts";
import { type Format, JSON_LINE, RESP2, RESP3, TEXT } from "./message_formats.ts";

/** The kinds of subscription. */
export const CHANNEL = 0;
export const SHARD_CHANNEL = 1;
export const PATTERN = 2;
export type NameKind = typeof CHANNEL | typeof SHARD_CHANNEL | typeof PATTERN;

export class Subscriber implements SessionSubscriptions {
  /** The subscribed names, indexed by kind, as Latin-1 strings. Most clients use one kind. */
  readonly names: (Set<string> | null)[] = [null, null, null];
  /** The first buffer of encoded messages that waits to be sent. Usually it is the only one. */
  #first: Uint8Array<ArrayBuffer> | null = null;
  #others: Uint8Array<ArrayBuffer>[] | null = null;
  /**
   * The total length of the queued messages. Infinity once a message has been left out, after which
   * the client must be disconnected.
   */
  queuedBytes = 0;

  constructor(readonly session: Session, readonly isText: boolean) {}

  add(kind: NameKind, text: string): void {
    (this.names[kind] ??= new Set()).add(text);
  }

  /** Removes a name that the client subscribes to. */
  delete(kind: NameKind, text: string): void {
    // Emptying a Set reallocates its table, which takes longer than creating another.
    if (this.names[kind]!.size === 1) this.names[kind] = null;
    else this.names[kind]!.delete(text);
  }

  get channelCount(): number {
    return this.names[CHANNEL]?.size ?? 0;
  }
  get shardChannelCount(): number {
    return this.names[SHARD_CHANNEL]?.size ?? 0;
  }
  get patternCount(): number {
    return this.names[PATTERN]?.size ?? 0;
  }

  get isEmpty(): boolean {
    return this.channelCount + this.shardChannelCount + this.patternCount === 0;
  }

  get format(): Format {
    if (this.session.speaksJson) return JSON_LINE;
    return this.isText ? TEXT : this.session.protocolVersion === 3 ? RESP3 : RESP2;
  }

  /**
   * Whether the client may run only Pub/Sub commands, because its protocol cannot tell messages
   * from replies.
   */
  get isRestricted(): boolean {
    const { format } = this;
    return format === RESP2 || format === TEXT;
  }

  /** Queues encoded messages. Returns true if they are the first since `send()`. */
  enqueue(part: Uint8Array<ArrayBuffer>): boolean {
    this.queuedBytes += part.length;
    if (this.#first !== null) {
      (this.#others ??= []).push(part);
      return false;
    }
    this.#first = part;
    return true;
  }

  /**
   * Sends the queued messages. The client is disconnected if its unread output exceeds
   * `waitingBytesMax`.
   */
  send(waitingBytesMax: number): void {
    const first = this.#first!, others = this.#others;
    const isComplete = this.queuedBytes !== Infinity;
    this.#first = this.#others = null;
    this.queuedBytes = 0;
    if (!isComplete) this.session.kill();
    else {
      this.session.push(
        others === null ? first : joinBytes([first, ...others]),
        waitingBytesMax,
      );
    }
  }
}

// What one client subscribes to, and the messages that it is about to be sent; knows no other client.
import { joinBytes } from "../bytes/piecewise_bytes.ts";
import type { Session, SessionSubscriptions } from "../session.ts";
import { type Form, JSON_LINE, RESP2, RESP3, TEXT } from "./message_forms.ts";

/** Kinds of names that a client subscribes to. */
export const CHANNEL = 0;
export const SHARD_CHANNEL = 1;
export const PATTERN = 2;
export type NameKind = typeof CHANNEL | typeof SHARD_CHANNEL | typeof PATTERN;

export class Subscriber implements SessionSubscriptions {
  /** By kind; a character for each byte of a name. */
  readonly names: readonly [Set<string>, Set<string>, Set<string>] = [
    new Set(),
    new Set(),
    new Set(),
  ];
  /** What it gets with the messages that are being handed out: mostly one part. */
  #first: Uint8Array<ArrayBuffer> | null = null;
  #others: Uint8Array<ArrayBuffer>[] | null = null;
  /**
   * Their total length. Infinity once a message has been left out, after which the client must be
   * disconnected.
   */
  givenBytes = 0;

  constructor(readonly session: Session, readonly isText: boolean) {}

  get channelCount(): number {
    return this.names[CHANNEL].size;
  }
  get shardChannelCount(): number {
    return this.names[SHARD_CHANNEL].size;
  }
  get patternCount(): number {
    return this.names[PATTERN].size;
  }

  get isEmpty(): boolean {
    return this.channelCount + this.shardChannelCount + this.patternCount === 0;
  }

  get form(): Form {
    if (this.session.speaksJson) return JSON_LINE;
    return this.isText ? TEXT : this.session.protocolVersion === 3 ? RESP3 : RESP2;
  }

  /** Messages look like replies there, so the client must not ask for any. */
  get isRestricted(): boolean {
    const { form } = this;
    return form === RESP2 || form === TEXT;
  }

  /** True: it is the first since `send()`. */
  give(part: Uint8Array<ArrayBuffer>): boolean {
    this.givenBytes += part.length;
    if (this.#first !== null) {
      (this.#others ??= []).push(part);
      return false;
    }
    this.#first = part;
    return true;
  }

  /** Sends what it was given, past `waitingBytesMax` unread bytes its end. */
  send(waitingBytesMax: number): void {
    const first = this.#first!, others = this.#others;
    const isComplete = this.givenBytes !== Infinity;
    this.#first = this.#others = null;
    this.givenBytes = 0;
    if (!isComplete) this.session.kill();
    else {this.session.push(
        others === null ? first : joinBytes([first, ...others]),
        waitingBytesMax,
      );}
  }
}

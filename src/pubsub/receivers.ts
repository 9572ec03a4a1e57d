// The clients of one worker that receive invalidations for client-side caching, and the encoding of
// those messages.
import { quotedBytes } from "../bytes/json_text.ts";
import { TextBuffer } from "../bytes/text_buffer.ts";
import type { Session } from "../session.ts";

/** The channel on which RESP2 clients receive invalidations. */
const CHANNEL = "__redis__:invalidate";
const PUSH_PREFIX = ">2\r\n$10\r\ninvalidate\r\n";
const MESSAGE_PREFIX = `*3\r\n$7\r\nmessage\r\n$${CHANNEL.length}\r\n${CHANNEL}\r\n`;
const output = new TextBuffer();
/**
 * A client that changes more keys than this in one batch gets an invalidation of all keys instead.
 */
const OWN_KEYS_MAX = 65_536;

export interface Receiver {
  readonly number: number;
  /** The client that receives the invalidations: the tracking client, or its REDIRECT target. */
  readonly session: Session;
  /** The ID of the tracking client. */
  readonly readerId: number;
  /** NOLOOP: the client's own changes are not reported. */
  isNoLoop: boolean;
  /**
   * The BCAST prefixes. Null in the default mode, which reports only keys that the client has read.
   */
  prefixes: readonly Uint8Array[] | null;
}

export class Receivers {
  readonly #all = new Map<number, Receiver>();
  /** The receivers in BCAST mode. A receiver never changes its mode. */
  readonly #broadcast = new Set<Receiver>();
  /** The receivers of other clients' invalidations, by REDIRECT target. */
  readonly #redirected = new Map<Session, Set<Receiver>>();
  /** The pending invalidations of each receiver. A null key stands for all keys. */
  readonly #pending = new Map<Receiver, (Uint8Array | null)[]>();

  add(receiver: Receiver): void {
    const { number, session, readerId, prefixes } = receiver;
    this.#all.set(number, receiver);
    if (prefixes !== null) this.#broadcast.add(receiver);
    if (session.id === readerId) return;
    this.#redirected.set(
      session,
      (this.#redirected.get(session) ?? new Set<Receiver>()).add(receiver),
    );
  }

  get(number: number): Receiver | undefined {
    return this.#all.get(number);
  }

  delete(receiver: Receiver): void {
    this.#all.delete(receiver.number);
    this.#broadcast.delete(receiver);
    const redirected = this.#redirected.get(receiver.session);
    if (redirected?.delete(receiver) && redirected.size === 0) {
      this.#redirected.delete(receiver.session);
    }
  }

  /** Whether another client redirects to this one. */
  isRedirectTarget(session: Session): boolean {
    return this.#redirected.has(session);
  }

  /** Returns the receivers of the other clients that redirect to this one. */
  redirectedTo(session: Session): Receiver[] {
    return [...this.#redirected.get(session) ?? []];
  }

  /**
   * Queues an invalidation for a receiver, if it still exists. `writer` is the receiver number of
   * the client that made the change. A null key stands for all keys.
   */
  notify(number: number, writer: number, key: Uint8Array | null): void {
    const receiver = this.#all.get(number);
    if (receiver !== undefined) this.#notify(receiver, writer, key);
  }

  /** Queues an invalidation for the BCAST receivers that have a matching prefix. */
  notifyByPrefix(writer: number, key: Uint8Array): void {
    for (const receiver of this.#broadcast) {
      const isAlreadyNotified = receiver.number === writer &&
        receiver.session.id === receiver.readerId;
      if (!isAlreadyNotified && matchesPrefix(receiver, key)) this.#notify(receiver, writer, key);
    }
  }

  /** Queues an invalidation of all keys for every receiver except `skipped`. */
  notifyAllExcept(skipped: number): void {
    for (const receiver of this.#all.values()) {
      if (receiver.number !== skipped) this.#notify(receiver, 0, null);
    }
  }

  /**
   * Queues an invalidation for the receiver's own change to a key, or to all keys (null). The key
   * is copied.
   */
  notifyOwn(receiver: Receiver, key: Uint8Array | null): void {
    if (key !== null && receiver.prefixes !== null && !matchesPrefix(receiver, key)) return;
    if (this.#pending.get(receiver)?.length === OWN_KEYS_MAX) this.#pending.set(receiver, [null]);
    else this.#notify(receiver, 0, key?.slice() ?? null);
  }

  /** Sends all pending invalidations. */
  send(waitingBytesMax: number): void {
    if (this.#pending.size === 0) return;
    for (const receiver of this.#pending.keys()) {
      const bytes = this.take(receiver);
      if (bytes !== null) receiver.session.push(bytes, waitingBytesMax);
    }
  }

  /**
   * Removes and encodes one receiver's pending invalidations. Returns null if there is nothing to
   * send.
   */
  take(receiver: Receiver): Uint8Array | null {
    const keys = this.#pending.get(receiver);
    if (keys === undefined) return null;
    this.#pending.delete(receiver);
    const { session, prefixes } = receiver;
    const isRedirected = session.id !== receiver.readerId ||
      session.tracking?.redirectId === session.id;
    // In BCAST mode many keys may have changed, so they share one message.
    const groups = prefixes !== null && !keys.includes(null) ? [keys] : keys.map((key) => [key]);
    for (const each of groups) writeInvalidation(session, isRedirected, each);
    const bytes = output.bytes.slice(0, output.length);
    output.clear();
    return bytes.length > 0 ? bytes : null;
  }

  #notify(receiver: Receiver, writer: number, key: Uint8Array | null): void {
    if (receiver.isNoLoop && writer === receiver.number) return;
    const pending = this.#pending.get(receiver);
    if (pending === undefined) this.#pending.set(receiver, [key]);
    else pending.push(key);
  }
}

/** Whether the key has one of the receiver's prefixes, and the client may see its name. */
function matchesPrefix({ prefixes, session }: Receiver, key: Uint8Array): boolean {
  return prefixes !== null && prefixes.some((prefix) => beginsWith(key, prefix)) &&
    session.permissions?.mayRead(key) !== false;
}

/**
 * Appends an invalidation in the client's protocol to `output`, except for a RESP2 client that
 * could not distinguish it from a reply.
 */
function writeInvalidation(
  session: Session,
  isRedirected: boolean,
  keys: readonly (Uint8Array | null)[],
): void {
  const isAll = keys[0] === null;
  if (session.speaksJson) {
    const names = isAll ? "null" : `[${keys.map((key) => quotedBytes(key!, false)).join()}]`;
    output.text(`{"invalidate":${names}}\n`);
    return;
  }
  const isResp3 = session.protocolVersion === 3;
  if (!isResp3 && (!isRedirected || session.subscriptions === null)) return;
  output.text(isResp3 ? PUSH_PREFIX : MESSAGE_PREFIX);
  if (isAll) output.text(isResp3 ? "_" : "$-1").crlf();
  else {
    output.text("*").number(keys.length).crlf();
    for (const key of keys) output.text("$").number(key!.length).crlf().append(key!).crlf();
  }
}

export function beginsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  if (prefix.length > key.length) return false;
  for (let i = 0; i < prefix.length; i++) if (key[i] !== prefix[i]) return false;
  return true;
}

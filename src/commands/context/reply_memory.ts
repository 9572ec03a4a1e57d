// The memory of long replies that are built in time slices, from before they are built until they
// have been sent.
//
// A reply gets its memory by the first of these rules that applies:
//
// 1. It is so short that it is not counted.
// 2. It fits in its worker's share of the unread replies. Short replies may take a little more, so
//    that they need not wait behind long ones. Only a few large replies are built at once, because
//    more would all end later, and would take the time slices of the others.
// 3. It gets the overdraft, which one client of the whole process has at a time, in order of
//    arrival. A reply that is larger than the share, or is still growing, can thus always end.
//
// Otherwise it waits. The share is the limit above which clients that do not read are disconnected,
// so such a client cannot keep the others waiting.
//
// A WebSocket sends each reply as one message, so its reservation also covers the message's copies.
//
// Replies to other nodes have a second share, which the oldest of them may exceed. The calls that
// have asked for them hold memory until they arrive, so they must not depend on that memory.
import type { Config } from "../../config/config.ts";
import { runtimeBytes, usableBytes } from "../../config/memory_budget.ts";
import type { Settings } from "../../config/settings.ts";
import { REPLY_CHUNK_BYTES } from "../../limits.ts";
import * as errors from "../../protocol/error_replies.ts";
import type { WaitingWork } from "../../runtime/pacing.ts";
import type { Session } from "../../session.ts";

export const UNCOUNTED_REPLY_BYTES_MAX: number = REPLY_CHUNK_BYTES;
/** A reply is short up to this fraction of the share. */
const SHORT_FRACTION = 1 / 16;
/** The fraction of the share by which short replies may exceed it. */
const SHORT_EXCESS_FRACTION = 1 / 8;
/** A worker builds at most `BUILDING_COUNT_MAX` replies above this size at once in each share. */
const LARGE_BYTES = 2 ** 20;
const BUILDING_COUNT_MAX = 4;
/** One reply may be this long even if the keys seem to leave no memory. */
const REPLY_BYTES_MIN = 32 * 2 ** 20;
/** A message is a third longer than its matrix, and the runtime makes two copies of it. */
const SOCKET_COPIES = 4;
/** How often waiting replies check whether another worker has returned the overdraft. */
const POLL_MS = 2;

/** What the memory depends on. */
export interface ReplyMemoryHost {
  readonly settings: Settings;
  readonly config: Config;
  readonly workerIndex: number;
}

/** The memory of one reply. */
export interface Reservation {
  readonly session: Session;
  /** Whether the command may wait, which it may not in a transaction or script. */
  readonly mayWait: boolean;
  /** The memory of the command's copy of its arguments, which it has even while it waits. */
  readonly argumentBytes: number;
  /** Frees the reply's buffers. Called once. */
  readonly free: () => void;
  /** The counted memory, including the arguments. */
  bytes: number;
  isOverdrawn: boolean;
  isReleased: boolean;
}

interface Share {
  usedBytes: number;
  /** The large replies that are being built. */
  readonly building: Set<Reservation>;
}

interface Waiter extends PromiseWithResolvers<void> {
  readonly bytes: number;
  readonly ticket: number;
}

/** One worker's reservations. */
export class ReplyMemory {
  readonly #host: ReplyMemoryHost;
  readonly #storeBytes: () => number;
  /** The part of each share that is in use. */
  readonly #clientShare: Share = { usedBytes: 0, building: new Set() };
  readonly #nodeShare: Share = { usedBytes: 0, building: new Set() };
  /** The counted reservations for other nodes, oldest first. */
  readonly #forNodes = new Set<Reservation>();
  /** The reservations in the overdraft, which all belong to one client. */
  readonly #overdrawn = new Set<Reservation>();
  /** The counted reservation of each client whose reply has not been written yet. */
  readonly #unwritten = new Map<Session, Reservation>();
  /** In order of arrival. */
  readonly #waiters = new Map<Reservation, Waiter>();
  #waitingArgumentBytes: number = 0;
  #timer: ReturnType<typeof setInterval> | null = null;

  constructor(host: ReplyMemoryHost, storeBytes: () => number) {
    this.#host = host;
    this.#storeBytes = storeBytes;
  }

  /** Returns the size above which a client's reply cannot be built, however long it waits. */
  replyBytesMaxOf(session: Session): number {
    const { settings } = this.#host;
    return Math.min(
      settings.clientOutputBytesMax,
      Math.floor(this.#freeBytes(session) / copiesOf(session)),
    );
  }

  /** The memory that the keys, the runtime and WebSockets leave for each of `replyCount` replies. */
  spareBytesFor(replyCount: number): number {
    const { grantedBytes, workerCount } = this.#host.config;
    const freeBytes = grantedBytes - runtimeBytes(workerCount) - this.#storeBytes();
    return Math.max(REPLY_BYTES_MIN, (freeBytes - this.#host.settings.socketBytes) / replyCount);
  }

  /** Whether several counted replies are being built, or wait for that. */
  get isContended(): boolean {
    return this.#unwritten.size > 1;
  }

  /** Returns an empty reservation, which must be released. */
  open(session: Session, mayWait: boolean, argumentBytes: number, free: () => void): Reservation {
    return {
      session,
      mayWait,
      argumentBytes,
      free,
      bytes: 0,
      isOverdrawn: false,
      isReleased: false,
    };
  }

  /** Raises a reservation to a reply of `replyBytes`. Returns null, or the error to reply with. */
  *reserve(reservation: Reservation, replyBytes: number): WaitingWork<string | null> {
    const { settings, config } = this.#host;
    const { session, argumentBytes } = reservation;
    const bytes = replyBytes * copiesOf(session) + argumentBytes;
    if (reservation.isReleased) return errors.DISCONNECTED;
    if (bytes <= reservation.bytes) return null;
    if (replyBytes > settings.clientOutputBytesMax) {
      return errors.replyTooLarge(settings.clientOutputBytesMax);
    }
    if (replyBytes + argumentBytes <= UNCOUNTED_REPLY_BYTES_MAX) return null;
    const refusal = this.#sizeError(session, replyBytes);
    if (refusal !== null) return refusal;
    this.#unwritten.set(session, reservation);
    if (session.isNode === true) this.#forNodes.add(reservation);
    if (this.#grantAtOnce(reservation, bytes)) return null;
    if (!reservation.mayWait) return errors.REPLY_CANNOT_WAIT;
    if (this.#waitingArgumentBytes > settings.memoryPlan(config).requestsBytesMax) {
      return errors.TOO_MANY_REPLIES_WAIT;
    }
    const waiter = { ...Promise.withResolvers<void>(), bytes, ticket: settings.takeReplyTicket() };
    this.#waiters.set(reservation, waiter);
    this.#waitingArgumentBytes += argumentBytes;
    this.#serveOldest();
    while (this.#waiters.has(reservation)) yield waiter.promise;
    // The WebSockets that were served meanwhile may have kept memory.
    return reservation.isReleased ? errors.DISCONNECTED : this.#sizeError(session, replyBytes);
  }

  /** Notes that the reply has been written with a size of `bytes`. Its sender now releases it. */
  handOver(reservation: Reservation, bytes: number): void {
    if (reservation.bytes === 0) return;
    this.#unwritten.delete(reservation.session);
    this.#resize(reservation, bytes * copiesOf(reservation.session));
    this.#serve();
  }

  /** Frees a reply's memory, or ends its wait. Does nothing the second time. */
  release(reservation: Reservation): void {
    if (reservation.isReleased) return;
    reservation.isReleased = true;
    reservation.free();
    const { session } = reservation;
    if (this.#unwritten.get(session) === reservation) this.#unwritten.delete(session);
    else if (reservation.bytes === 0) return;
    this.#forNodes.delete(reservation);
    this.#endWait(reservation);
    this.#resize(reservation, 0);
    this.#leaveOverdraft(reservation);
    this.#serve();
  }

  /** Releases the reply that a departed client's command has not written. */
  forget(session: Session): void {
    const reservation = this.#unwritten.get(session);
    if (reservation !== undefined) this.release(reservation);
  }

  /** Returns the memory that the keys, the runtime and other clients' WebSockets leave. */
  #freeBytes({ socketBytes }: Session): number {
    const { settings, config: { grantedBytes, workerCount } } = this.#host;
    if (socketBytes === undefined) return this.spareBytesFor(1);
    // WebSockets share the minimum and leave the kernel's part, because they keep what they take.
    const leftBytes = Math.max(
      REPLY_BYTES_MIN,
      usableBytes(grantedBytes, workerCount) - this.#storeBytes(),
    );
    return Math.max(0, leftBytes - (settings.socketBytes - socketBytes));
  }

  #sizeError(session: Session, replyBytes: number): string | null {
    const bytesMax = this.replyBytesMaxOf(session);
    if (replyBytes <= bytesMax) return null;
    return session.socketBytes === undefined
      ? errors.replyExceedsMemory(bytesMax)
      : errors.replyExceedsSocketMemory(bytesMax);
  }

  #grantAtOnce(reservation: Reservation, bytes: number): boolean {
    if (reservation.isOverdrawn || this.#fits(reservation, bytes)) {
      this.#resize(reservation, bytes);
      return true;
    }
    // Transactions and HTTP requests send no reply before their last, so they cannot wait for their own.
    const { session, mayWait } = reservation;
    if (mayWait && !session.speaksJson) return false;
    const own = [...this.#overdrawn].filter((each) => each.session === session);
    const ownBytes = own.reduce((sum, each) => sum + each.bytes, 0);
    const isGranted = own.length === 0
      ? !mayWait && this.#host.settings.takeReplyOverdraft()
      : mayWait || ownBytes + bytes <= this.replyBytesMaxOf(session) * copiesOf(session);
    if (isGranted) this.#overdraw(reservation, bytes);
    return isGranted;
  }

  #fits(reservation: Reservation, bytes: number): boolean {
    if (this.#forNodes.values().next().value === reservation) return true;
    const { settings, config } = this.#host;
    const shareBytes = settings.memoryPlan(config).repliesBytesMax;
    const isShort = bytes <= shareBytes * SHORT_FRACTION;
    const { usedBytes, building } = this.#shareOf(reservation);
    const hasTurn = building.size < BUILDING_COUNT_MAX || building.has(reservation);
    if (!hasTurn && this.#needsTurn(reservation, bytes)) return false;
    const othersBytes = usedBytes - (reservation.isOverdrawn ? 0 : reservation.bytes);
    return othersBytes + bytes <= shareBytes * (isShort ? 1 + SHORT_EXCESS_FRACTION : 1);
  }

  #needsTurn(reservation: Reservation, bytes: number): boolean {
    const isUnwritten = this.#unwritten.get(reservation.session) === reservation;
    return bytes > LARGE_BYTES && reservation.mayWait && isUnwritten;
  }

  #shareOf({ session }: Reservation): Share {
    return session.isNode === true ? this.#nodeShare : this.#clientShare;
  }

  #resize(reservation: Reservation, bytes: number): void {
    if (!reservation.isOverdrawn) {
      const share = this.#shareOf(reservation);
      share.usedBytes += bytes - reservation.bytes;
      if (this.#needsTurn(reservation, bytes)) share.building.add(reservation);
      else share.building.delete(reservation);
    }
    reservation.bytes = bytes;
  }

  #overdraw(reservation: Reservation, bytes: number): void {
    this.#resize(reservation, 0);
    reservation.isOverdrawn = true;
    reservation.bytes = bytes;
    this.#overdrawn.add(reservation);
  }

  /** Moves a reservation from the overdraft to the share. */
  #leaveOverdraft(reservation: Reservation): void {
    if (!this.#overdrawn.delete(reservation)) return;
    const { bytes } = reservation;
    this.#resize(reservation, 0);
    reservation.isOverdrawn = false;
    this.#resize(reservation, bytes);
    if (this.#overdrawn.size === 0) this.#host.settings.returnReplyOverdraft();
  }

  /** Gives freed memory to those who need it. */
  #serve(): void {
    for (const reservation of this.#overdrawn) {
      if (this.#fits(reservation, reservation.bytes)) this.#leaveOverdraft(reservation);
    }
    for (const [reservation, { bytes }] of this.#waiters) {
      if (!this.#fits(reservation, bytes)) continue;
      this.#resize(reservation, bytes);
      this.#endWait(reservation);
    }
    this.#serveOldest();
  }

  /** Gives the overdraft to the oldest waiting reply, unless another worker has an older one. */
  #serveOldest(): void {
    const { settings, config, workerIndex } = this.#host;
    for (const [reservation, { bytes, ticket }] of this.#waiters) {
      settings.setOldestReplyTicket(workerIndex, ticket);
      if (
        !settings.isOldestReplyTicket(ticket, config.workerCount) || !settings.takeReplyOverdraft()
      ) {
        this.#timer ??= setInterval(() => this.#serveOldest(), POLL_MS);
        return;
      }
      this.#overdraw(reservation, bytes);
      this.#endWait(reservation);
    }
    settings.setOldestReplyTicket(workerIndex, 0);
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }

  #endWait(reservation: Reservation): void {
    const waiter = this.#waiters.get(reservation);
    if (waiter === undefined) return;
    this.#waiters.delete(reservation);
    this.#waitingArgumentBytes -= reservation.argumentBytes;
    waiter.resolve();
  }
}

function copiesOf({ socketBytes }: Session): number {
  return socketBytes === undefined ? 1 : SOCKET_COPIES;
}

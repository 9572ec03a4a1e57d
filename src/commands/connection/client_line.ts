// The format of a client's line in CLIENT LIST and CLIENT INFO.
import type { Session } from "../../session.ts";

/**
 * Returns a client's line without its terminator. Fields that have no equivalent in mayfly are
 * constant.
 */
export function clientLine(session: Session, nowMs: number, workerIndex = 0): string {
  const { input, output } = session.bufferedBytes();
  const { transaction, subscriptions, traffic, capabilities } = session;
  const readBufferBytes = Math.max(input, traffic?.readBufferBytes ?? 0);
  const queuedBytes = transaction?.queuedBytes ?? 0;
  // Some memory fields are always 0, because arguments stay in the read buffer, and reply buffers
  // belong to the worker.
  return `id=${session.id} addr=${asWord(session.address)} laddr=${asWord(session.localAddress)}` +
    ` fd=-1 name=${asWord(session.name)} age=${secondsSince(session.createdAtMs, nowMs)}` +
    ` idle=${secondsSince(session.lastCommandAtMs, nowMs)} flags=${flagsOf(session)}` +
    ` db=${session.databaseNumber} sub=${subscriptions?.channelCount ?? 0}` +
    ` psub=${subscriptions?.patternCount ?? 0} ssub=${subscriptions?.shardChannelCount ?? 0}` +
    ` multi=${transaction?.isOpen ? transaction.commandCount : -1}` +
    ` watch=${transaction?.watchCount ?? 0} qbuf=${input} qbuf-free=${readBufferBytes - input}` +
    ` argv-mem=0 multi-mem=${queuedBytes} rbs=0 rbp=0 obl=0 oll=0 omem=${output}` +
    ` tot-mem=${readBufferBytes + queuedBytes + output} events=${output > 0 ? "rw" : "r"}` +
    ` cmd=${session.lastCommand || "NULL"} user=${asWord(session.user)}` +
    ` redir=${session.tracking?.redirectId ?? -1} resp=${session.protocolVersion}` +
    ` lib-name=${asWord(session.libraryName)} lib-ver=${asWord(session.libraryVersion)}` +
    ` io-thread=${workerIndex} tot-net-in=${traffic?.receivedBytes ?? 0}` +
    ` tot-net-out=${traffic?.sentBytes ?? 0} tot-cmds=${session.commandCount}` +
    ` read-events=${traffic?.reads ?? 0}${capabilities ? ` capa=${capabilities}` : ""}`;
}

/** Replaces spaces and control characters, which a socket path or a user name may contain. */
function asWord(text: string): string {
  return text !== "" && /[^!-~]/.test(text) ? text.replace(/[\s\p{Cc}]/gu, "_") : text;
}

/**
 * Returns the letters of the `flags` field. O: MONITOR, P: subscribed, x: in MULTI, b: blocked, t:
 * tracking, R: broken tracking redirection, B: broadcast tracking, e: NO-EVICT, T: NO-TOUCH, N:
 * none of these.
 */
export function flagsOf(session: Session): string {
  const { isWaiting, isMonitor, subscriptions, transaction, tracking } = session;
  let flags = "";
  if (isMonitor) flags += "O";
  if (subscriptions !== null) flags += "P";
  if (transaction?.isOpen) flags += "x";
  if (isWaiting) flags += "b";
  if (tracking !== null) flags += "t";
  if (tracking?.isBroken) flags += "R";
  if (tracking?.isBroadcast) flags += "B";
  if (session.isNoEvict) flags += "e";
  if (session.isNoTouch) flags += "T";
  return flags || "N";
}

export function secondsSince(atMs: number, nowMs: number): number {
  return Math.max(0, Math.floor((nowMs - atMs) / 1000));
}

/** Returns whether `bytes` is a valid client or library name: printable ASCII without spaces. */
export function isClientName(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte >= 33 && byte <= 126);
}

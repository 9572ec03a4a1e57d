// A client as CLIENT LIST shows it.
import type { Session } from "../../session.ts";

/** One line without its end, with Redis's fields as far as they mean something here. */
export function clientLine(session: Session, nowMs: number): string {
  const { input, output } = session.bufferedBytes(), { transaction, subscriptions: has } = session;
  return `id=${session.id} addr=${session.address} laddr=${session.localAddress} fd=-1` +
    ` name=${session.name} age=${secondsSince(session.createdAtMs, nowMs)}` +
    ` idle=${secondsSince(session.lastCommandAtMs, nowMs)} flags=${
      flagsOf(session)
    } db=${session.databaseNumber}` +
    ` sub=${has?.channelCount ?? 0} psub=${has?.patternCount ?? 0}` +
    ` ssub=${has?.shardChannelCount ?? 0} multi=${
      transaction?.isOpen ? transaction.commandCount : -1
    }` +
    ` watch=${transaction?.watchCount ?? 0} qbuf=${input} qbuf-free=0 argv-mem=0 multi-mem=0` +
    ` obl=0 oll=0 omem=${output} tot-mem=${input + output} events=r` +
    ` cmd=${session.lastCommand === "" ? "NULL" : session.lastCommand} user=${session.user}` +
    ` redir=${session.tracking?.redirectId ?? -1} resp=${session.protocolVersion}` +
    ` lib-name=${session.libraryName} lib-ver=${session.libraryVersion}` +
    (session.capabilities ? ` capa=${session.capabilities}` : "");
}

/**
 * O: MONITOR, P: subscribed, x: in MULTI, b: blocked, t: tracking, R: its tracking redirection is broken, B: broadcast
 * tracking, e: NO-EVICT, T: NO-TOUCH, N: none of these.
 */
export function flagsOf(session: Session): string {
  const { isWaiting, isMonitor, subscriptions, transaction, tracking } = session;
  const flags = [
    isMonitor && "O",
    subscriptions !== null && "P",
    transaction?.isOpen && "x",
    isWaiting && "b",
    tracking !== null && "t",
    tracking?.isBroken && "R",
    tracking?.isBroadcast && "B",
    session.isNoEvict && "e",
    session.isNoTouch && "T",
  ];
  return flags.filter((flag) => flag).join("") || "N";
}

export function secondsSince(momentMs: number, nowMs: number): number {
  return Math.max(0, Math.floor((nowMs - momentMs) / 1000));
}

/** Whether the bytes may be a client's or a library's name: they must not break CLIENT LIST's line. */
export function isClientName(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte >= 33 && byte <= 126);
}

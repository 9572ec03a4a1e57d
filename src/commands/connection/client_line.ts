// The format of a client's line in CLIENT LIST and CLIENT INFO.
import { createLabel, type TextBuffer } from "../../bytes/text_buffer.ts";
import type { Session } from "../../session.ts";
import { beginReport } from "../context/report_reply.ts";

// Fields that have no equivalent in mayfly are constant. Some memory fields are always 0, because
// arguments stay in the read buffer, and reply buffers belong to the worker.
const ID = createLabel("id=");
const ADDR = createLabel(" addr=");
const LADDR = createLabel(" laddr=");
const NAME = createLabel(" fd=-1 name=");
const AGE = createLabel(" age=");
const IDLE = createLabel(" idle=");
const FLAGS = createLabel(" flags=");
const DB = createLabel(" db=");
const SUB = createLabel(" sub=");
const PSUB = createLabel(" psub=");
const SSUB = createLabel(" ssub=");
const MULTI = createLabel(" multi=");
const WATCH = createLabel(" watch=");
const QBUF = createLabel(" qbuf=");
const QBUF_FREE = createLabel(" qbuf-free=");
const MULTI_MEM = createLabel(" argv-mem=0 multi-mem=");
const OMEM = createLabel(" rbs=0 rbp=0 obl=0 oll=0 omem=");
const TOT_MEM = createLabel(" tot-mem=");
const EVENTS = createLabel(" events=");
const CMD = createLabel(" cmd=");
const USER = createLabel(" user=");
const REDIR = createLabel(" redir=");
const RESP = createLabel(" resp=");
const LIB_NAME = createLabel(" lib-name=");
const LIB_VER = createLabel(" lib-ver=");
const IO_THREAD = createLabel(" io-thread=");
const TOT_NET_IN = createLabel(" tot-net-in=");
const TOT_NET_OUT = createLabel(" tot-net-out=");
const TOT_CMDS = createLabel(" tot-cmds=");
const READ_EVENTS = createLabel(" read-events=");

/** Returns a client's line without its terminator. */
export function clientLine(session: Session, nowMs: number, workerIndex = 0): string {
  return writeClientLine(beginReport(), session, nowMs, workerIndex).toString();
}

/** Appends a client's line without its terminator, and returns `text`. */
export function writeClientLine(
  text: TextBuffer,
  session: Session,
  nowMs: number,
  workerIndex: number,
): TextBuffer {
  const { input, output } = session.bufferedBytes();
  const { transaction, subscriptions, traffic, capabilities } = session;
  const readBufferBytes = Math.max(input, traffic?.readBufferBytes ?? 0);
  const queuedBytes = transaction?.queuedBytes ?? 0;
  text.label(ID).number(session.id);
  text.label(ADDR).text(session.address, asWord);
  text.label(LADDR).text(session.localAddress, asWord);
  text.label(NAME).text(session.name, asWord);
  text.label(AGE).number(secondsSince(session.createdAtMs, nowMs));
  text.label(IDLE).number(secondsSince(session.lastCommandAtMs, nowMs));
  text.label(FLAGS).text(flagsOf(session));
  text.label(DB).number(session.databaseNumber);
  text.label(SUB).number(subscriptions?.channelCount ?? 0);
  text.label(PSUB).number(subscriptions?.patternCount ?? 0);
  text.label(SSUB).number(subscriptions?.shardChannelCount ?? 0);
  text.label(MULTI).number(transaction?.isOpen ? transaction.commandCount : -1);
  text.label(WATCH).number(transaction?.watchCount ?? 0);
  text.label(QBUF).number(input);
  text.label(QBUF_FREE).number(readBufferBytes - input);
  text.label(MULTI_MEM).number(queuedBytes);
  text.label(OMEM).number(output);
  const fieldsetBytes = session.fieldsets?.bytes ?? 0;
  text.label(TOT_MEM).number(readBufferBytes + queuedBytes + output + fieldsetBytes);
  text.label(EVENTS).text(output > 0 ? "rw" : "r");
  text.label(CMD).text(session.lastCommand || "NULL");
  text.label(USER).text(session.user, asWord);
  text.label(REDIR).number(session.tracking?.redirectId ?? -1);
  text.label(RESP).number(session.protocolVersion);
  text.label(LIB_NAME).text(session.libraryName, asWord);
  text.label(LIB_VER).text(session.libraryVersion, asWord);
  text.label(IO_THREAD).number(workerIndex);
  text.label(TOT_NET_IN).number(traffic?.receivedBytes ?? 0);
  text.label(TOT_NET_OUT).number(traffic?.sentBytes ?? 0);
  text.label(TOT_CMDS).number(session.commandCount);
  text.label(READ_EVENTS).number(traffic?.reads ?? 0);
  return capabilities ? text.text(" capa=").text(capabilities) : text;
}

/** Replaces spaces and control characters, which a socket path or a user name may contain. */
function asWord(text: string): string {
  return text.replace(/[\s\p{Cc}]/gu, "_");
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

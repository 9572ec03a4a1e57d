// Sends the commands of this worker to the MONITOR clients of all workers. Lines that exceed the
// limits are dropped and counted, and a monitor that does not read is disconnected.
import { toWallMs } from "../clock.ts";
import type { Bus } from "../process/bus.ts";
import { TOPIC } from "../process/topics.ts";
import {
  MONITOR_ARGUMENT_BYTES_MAX,
  MONITOR_CHARACTERS_MAX,
  MONITOR_LINE_CHARACTERS_MAX,
  MONITOR_OUTPUT_BYTES_MAX,
} from "../limits.ts";
import { COUNTER, type Metrics, type WorkerMetrics } from "./metrics.ts";
import type { RequestBatch } from "../protocol/request_batch.ts";
import type { Session, Sessions } from "../session.ts";
import type { Secrets } from "./slow_arguments.ts";

/** Lines are dropped if another worker's inbox stays full for this long. */
const SEND_MS_MAX = 2000;

/** The lines of one batch, in RESP. */
interface Lines {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly count: number;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class MonitorFeed {
  readonly #waiting: string[] = [];
  #waitingCharacters = 0;
  /** Lines that wait for space in other workers' inboxes. */
  readonly #outgoing: Lines[] = [];
  #outgoingBytes = 0;
  #isSending = false;
  readonly #isText = new Map<number, boolean>();

  constructor(
    readonly sessions: Sessions,
    readonly metrics: Metrics,
    readonly own: WorkerMetrics,
    readonly bus: Bus,
  ) {
    bus.reader.listen(TOPIC.monitorLines, (bytes, start, end) => {
      if (this.#isText.size > 0) this.#deliver(bytes.slice(start, end));
    });
  }

  /** Makes the client a monitor. `isText` selects the text protocol instead of RESP. */
  begin(session: Session, isText: boolean): void {
    if (session.isMonitor) return;
    session.isMonitor = true;
    this.#isText.set(session.id, isText);
    this.own.addMonitor(1);
  }

  /** Ends a client's MONITOR mode. Call it on RESET and on disconnection. */
  end(session: Session): void {
    if (!session.isMonitor) return;
    session.isMonitor = false;
    this.#isText.delete(session.id);
    this.own.addMonitor(-1);
  }

  /** Queues the line of a command. Lines are sent when the batch has ended. */
  note(
    batch: RequestBatch,
    command: number,
    secrets: Secrets,
    { address, databaseNumber }: Pick<Session, "address" | "databaseNumber">,
    nowMs: number,
  ): void {
    if (this.#waitingCharacters > MONITOR_CHARACTERS_MAX) {
      this.own.counters[COUNTER.monitorLinesLeftOut]++;
      return;
    }
    const line = monitorLine(batch, command, secrets, address, databaseNumber, nowMs);
    if (this.#waiting.length === 0) queueMicrotask(() => this.#flush());
    this.#waiting.push(line);
    this.#waitingCharacters += line.length;
  }

  #flush(): void {
    const waiting = this.#waiting.splice(0), count = waiting.length;
    this.#waitingCharacters = 0;
    const bytes = encoder.encode(`+${waiting.join("\r\n+")}\r\n`);
    if (this.#isText.size > 0) this.#deliver(bytes);
    const { outbox } = this.bus, targets = this.#watchingWorkers();
    if (targets.length === 0) return;
    if (!this.#isSending && !outbox.isLong(bytes.length) && outbox.reserve(targets, bytes.length)) {
      for (const target of targets) outbox.post(target, TOPIC.monitorLines, bytes);
    } else if (this.#outgoingBytes > MONITOR_CHARACTERS_MAX) {
      this.own.counters[COUNTER.monitorLinesLeftOut] += count;
    } else {
      this.#outgoing.push({ bytes, count });
      this.#outgoingBytes += bytes.length;
      if (!this.#isSending) void this.#send();
    }
  }

  /** The other workers that have a client in MONITOR mode. */
  #watchingWorkers(): number[] {
    return this.bus.outbox.others.filter((index) => this.metrics.monitorsOf(index) > 0);
  }

  /** Sends the outgoing lines one batch at a time, to keep their order. */
  async #send(): Promise<void> {
    this.#isSending = true;
    while (this.#outgoing.length > 0) {
      const { bytes, count } = this.#outgoing.shift()!;
      const isSent = await this.bus.outbox.send(
        this.#watchingWorkers(),
        TOPIC.monitorLines,
        bytes,
        SEND_MS_MAX,
      );
      this.#outgoingBytes -= bytes.length;
      if (!isSent) this.own.counters[COUNTER.monitorLinesLeftOut] += count;
    }
    this.#isSending = false;
  }

  #deliver(resp: Uint8Array<ArrayBuffer>): void {
    let text: Uint8Array<ArrayBuffer> | null = null;
    for (const [id, isText] of [...this.#isText]) {
      const session = this.sessions.get(id);
      if (session === undefined) {
        // The session ended without `end()`. Remove it, or the feed would stay on forever.
        this.#isText.delete(id);
        this.own.addMonitor(-1);
        continue;
      }
      session.push(isText ? text ??= respToTextLines(resp) : resp, MONITOR_OUTPUT_BYTES_MAX);
    }
  }
}

/** Converts each `+line\r\n` to `line\n`. A line contains no line break. */
function respToTextLines(resp: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  return encoder.encode(decoder.decode(resp).slice(1, -2).replaceAll("\r\n+", "\n") + "\n");
}

/** Formats a command as Redis does: `1700000000.123000 [0 127.0.0.1:50000] "set" "key" "value"`. */
export function monitorLine(
  batch: RequestBatch,
  command: number,
  secrets: Secrets,
  address: string,
  databaseNumber: number,
  nowMs: number,
): string {
  const first = batch.commandArg[command], count = batch.commandArg[command + 1] - first;
  const hidden = new Set(secrets?.({ batch, first, argCount: count }));
  const wallMs = toWallMs(nowMs), seconds = Math.floor(wallMs / 1000);
  const micros = String(Math.floor((wallMs % 1000) * 1000)).padStart(6, "0");
  let line = `${seconds}.${micros} [${databaseNumber} ${address}]`;
  for (let i = 0; i < count && line.length < MONITOR_LINE_CHARACTERS_MAX; i++) {
    const at = first + i;
    if (hidden.has(i)) line += ' "(redacted)"';
    else if (batch.stagedArg === at) {
      line += ` "... (${batch.stagedValue!.lengthBytes} more bytes)"`;
    } else line += ` ${quoted(batch.bytes, batch.argStart[at], batch.argEnd[at])}`;
  }
  return line;
}

const ESCAPES: Readonly<Record<number, string>> = {
  7: "\\a",
  8: "\\b",
  9: "\\t",
  10: "\\n",
  13: "\\r",
  34: '\\"',
  92: "\\\\",
};

/** Quotes as Redis's sdscatrepr does, escaping everything except printable ASCII. */
function quoted(bytes: Uint8Array, start: number, end: number): string {
  const stop = Math.min(end, start + MONITOR_ARGUMENT_BYTES_MAX);
  let text = "";
  for (let at = start; at < stop; at++) {
    const byte = bytes[at];
    if (ESCAPES[byte] !== undefined) text += ESCAPES[byte];
    else if (byte >= 32 && byte < 127) text += String.fromCharCode(byte);
    else text += `\\x${byte.toString(16).padStart(2, "0")}`;
  }
  return stop < end ? `"${text}... (${end - stop} more bytes)"` : `"${text}"`;
}

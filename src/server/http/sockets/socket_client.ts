// One WebSocket client. Each message is a JSON request, and requests are answered in order.
//
// While many replies are unsent, or other clients have their turn, further messages are deferred. The
// runtime cannot pause the input, so once their queue is full, the oldest run regardless.
import type { z } from "@hono/zod-openapi";
import {
  CONNECTION_SWEEP_MS,
  HTTP_JSON_BYTES_MAX,
  HTTP_SOCKET_AUTH_MS_MAX,
  HTTP_SOCKET_BYTES_UNAUTHENTICATED,
  HTTP_SOCKET_PENDING_MAX,
  LARGE_PIECE_BYTES,
} from "../../../limits.ts";
import { CHANNELS_FULL, channelTooLong, NO_AUTH } from "../../../protocol/error_replies.ts";
import { PATTERN } from "../../../pubsub/messages.ts";
import { awaitInRuntime } from "../../../runtime/runtime_work.ts";
import { sendPauseMs } from "../../../runtime/tcp_state.ts";
import { COUNTER } from "../../../telemetry/metrics.ts";
import type { JsonFrame, JsonWriter } from "../../../protocol/json_writer.ts";
import { sizeError } from "../argument_size.ts";
import { withoutBom } from "../json/body_text.ts";
import { parseExact } from "../json/exact_json.ts";
import type { HttpSession } from "../http_session.ts";
import { commandDenial } from "../equivalent_command.ts";
import type { HttpTools } from "../request_context.ts";
import { takeJsonText } from "../json/json_body.ts";
import type { ChannelNames, SocketRequest } from "../json/json_schemas.ts";
import { parsedBytes } from "../json/json_outline.ts";
import { type BacklogTotal, ReplyBacklog } from "./reply_backlog.ts";
import { type InputTotal, SocketInput } from "./socket_input.ts";
import { SocketMemory } from "./socket_memory.ts";
import { SocketOutput } from "./socket_output.ts";
import { commandOf, namesIn, requestIssue, takePrefix } from "./socket_request.ts";

/** The time that a WebSocket client has to read its remaining messages and answer a close. */
export const HTTP_SOCKET_CLOSE_MS_MAX = 10_000;
/**
 * The time limit for sending a WebSocket's upgrade response. After it, the client is assumed to
 * have disconnected.
 */
const HTTP_SOCKET_OPEN_MS_MAX = 2_000;
/** The time that an unauthenticated client has to answer a close frame. */
const HTTP_SOCKET_CLOSE_MS_UNAUTHENTICATED = 1_000;
/** A client yields after LARGE_PIECE_BYTES of replies. Each deferred message counts as this much more. */
const DEFERRED_WORK_BYTES = 1024;
/** This many bytes of replies take about one time slice. A client yields once for each that it used. */
const TURN_BYTES = 49_152;
const SKIPPED_TURNS_MAX = 16;

/** Close codes of RFC 6455. */
export const CLOSE_NORMAL = 1000;
export const CLOSE_GOING_AWAY = 1001;
const CLOSE_UNSUPPORTED = 1003;
const CLOSE_POLICY = 1008;
const CLOSE_TOO_LARGE = 1009;
const CLOSE_INTERNAL = 1011;
const CLOSE_TRY_LATER = 1013;

/** The data that subscribers get every second. */
export type Feed = "stats" | "dashboard";

/** What a worker's clients hold together. */
export interface SocketTotals {
  readonly input: InputTotal;
  readonly backlog: BacklogTotal;
}

interface SocketListener {
  onMessage(text: string): void;
  /** `after` is the time of the client's last sample, or 0. `dayFrom` asks for the day too. */
  onSubscribed(feed: Feed, isOn: boolean, after: number, dayFrom?: number): void;
  /** A long text has been passed to the runtime, and is garbage now. */
  onLongReply(bytes: number): void;
  /** The worker's unsent replies may be far above their limit. */
  onOverrun(): void;
  /** The server has disconnected the client, for this reason. */
  onDropped(reason: string): void;
  /** Called at least once when the client is gone. */
  onClosed(): void;
}

export class SocketClient {
  /** The connection's descriptor, or −1 if it is unknown. */
  fd = -1;
  readonly #tools: HttpTools;
  readonly #output: SocketOutput;
  readonly #listener: SocketListener;
  readonly #input: SocketInput;
  readonly #backlog: ReplyBacklog;
  readonly #memory: SocketMemory;
  /** The memory of the message whose command is waiting, charged to the worker's budget. */
  readonly #runningMemory = { heldBytes: 0 };
  #isWaiting = false;
  /** The client's work since it has last yielded to other clients. */
  #workBytes = 0;
  #isYielding = false;
  #hasLeft = false;
  /** The replies that were built after the client had left. */
  #discardedBytes = 0;
  /** Whether the client was disconnected for not reading. */
  #isDropped = false;
  /** The number of replies that wait for the WAL or for a command. */
  #unsentCount = 0;
  #unsentBytes = 0;
  #lastSend: Promise<void> = Promise.resolve();
  readonly #createdAtMs = performance.now();
  /** When a sweep last found that the client was reading, or did not have to. */
  #readingAtMs = this.#createdAtMs;
  /** The time since which the client has been unauthenticated, or 0. */
  #unauthenticatedSinceMs = this.#createdAtMs;

  constructor(
    tools: HttpTools,
    totals: SocketTotals,
    socket: WebSocket,
    readonly session: HttpSession,
    listener: SocketListener,
  ) {
    this.#tools = tools;
    this.#output = new SocketOutput(socket, () => this.#resume());
    this.#input = new SocketInput(tools.bodies, totals.input);
    this.#backlog = new ReplyBacklog(tools, totals.backlog);
    this.#memory = new SocketMemory(session);
    this.#listener = listener;
    session.onKill = () => this.close(CLOSE_POLICY, "killed");
    session.unreadBytes = () => this.waitingBytes;
    session.onPush = (bytes, waitingBytesMax) => this.#sendPush(bytes, waitingBytesMax);
    socket.onmessage = ({ data }) => this.#received(data);
    socket.onopen = () => {
      if (session.isClosing) socket.close(CLOSE_POLICY);
    };
    // No close event follows if the connection never opened.
    socket.onerror = () => {
      if (socket.readyState === WebSocket.CONNECTING) this.#closed();
    };
    socket.onclose = () => this.#left();
  }

  /** The bytes that the client has not read yet. */
  get waitingBytes(): number {
    return this.#output.bytes;
  }

  /** Whether the client has taken any output since the last sweep. */
  get isReading(): boolean {
    return this.#output.hasProgressed || this.fd >= 0 && sendPauseMs(this.fd) < CONNECTION_SWEEP_MS;
  }

  /** Whether the client's commands wait for it to read. */
  get isDeferred(): boolean {
    return this.#input.hasDeferred;
  }

  send(text: string): void {
    this.#memory.noteMessage(text.length);
    this.#output.send(text);
    const { clientOutputBytesMax } = this.#tools.services.settings;
    if (this.waitingBytes > clientOutputBytesMax) this.dropUnread();
  }

  /** Disconnects a client that leaves too much unread. */
  dropUnread(): void {
    if (this.#isDropped) return;
    this.#isDropped = true;
    this.#tools.counters[COUNTER.connectionsDroppedSlow]++;
    const bytes = this.waitingBytes;
    this.close(CLOSE_POLICY, "replies were not read");
    this.#listener.onDropped(`replies of ${bytes} bytes were not read`);
  }

  /** Disconnects a client whose unfinished message takes too much memory. */
  dropUnfinished(bytes: number): void {
    this.close(CLOSE_TOO_LARGE, "unfinished messages take too much memory");
    this.#output.abort();
    this.#listener.onDropped(`a message was unfinished after ${bytes} bytes`);
    this.#closed();
  }

  /** Sends MONITOR lines, each as `+line\r\n`, or Pub/Sub messages, each a line of JSON. */
  #sendPush(bytes: Uint8Array, waitingBytesMax: number): void {
    const text = new TextDecoder().decode(bytes);
    if (text.startsWith("+")) {
      const lines = text.split("\r\n").slice(0, -1);
      this.send(JSON.stringify({ monitor: lines.map((line) => line.slice(1)) }));
    } else for (const line of text.split("\n").slice(0, -1)) this.send(line);
    if (this.waitingBytes > waitingBytesMax) this.dropUnread();
  }

  close(code: number, reason: string): void {
    this.session.isClosing = true;
    this.#input.clear();
    this.#output.close(code, reason, code !== CLOSE_NORMAL);
  }

  /** Call periodically. Disconnects a client that does not read, authenticate or answer a close. */
  sweep(): void {
    const nowMs = performance.now(), isKnown = this.session.isAuthenticated;
    this.#checkProgress(nowMs);
    this.#memory.sweep(this.waitingBytes);
    // A command may block only when it is retried.
    if (this.#hasLeft) this.#resume();
    // The runtime does not report a client that disconnects during the handshake.
    if (
      this.#output.isOpening && nowMs - this.#createdAtMs >= HTTP_SOCKET_OPEN_MS_MAX
    ) return this.#closed();
    if (isKnown) this.#unauthenticatedSinceMs = 0;
    else if (this.#unauthenticatedSinceMs === 0) this.#unauthenticatedSinceMs = nowMs;
    else if (
      !this.session.isClosing && nowMs - this.#unauthenticatedSinceMs >= HTTP_SOCKET_AUTH_MS_MAX
    ) {
      return this.close(CLOSE_POLICY, "authentication timed out");
    }
    const waitMs = isKnown ? HTTP_SOCKET_CLOSE_MS_MAX : HTTP_SOCKET_CLOSE_MS_UNAUTHENTICATED;
    if (this.#output.isLost(nowMs, waitMs)) this.#closed();
  }

  #checkProgress(nowMs: number): void {
    const isStalled = this.isDeferred && this.waitingBytes > 0 && !this.#hasLeft && !this.isReading;
    const timeoutMs = this.#tools.services.settings.writeTimeoutS * 1000;
    if (!isStalled) this.#readingAtMs = nowMs;
    else if (nowMs - this.#readingAtMs >= timeoutMs) this.dropUnread();
    this.#output.hasProgressed = false;
  }

  /**
   * Runs the deferred messages, since a client need not read its replies. The rest is discarded after
   * a blocking command, or once the replies exceed the client's output limit.
   */
  #left(): void {
    this.#hasLeft = true;
    this.#output.closed();
    this.#resume();
  }

  #closed(): void {
    this.session.isClosing = true;
    this.#input.clear();
    this.#backlog.limitTo(0);
    this.#memory.close();
    this.#tools.bodies.release(this.#runningMemory);
    this.#output.closed();
    this.#listener.onClosed();
  }

  #received(data: unknown): void {
    if (this.session.isClosing) return;
    if (typeof data !== "string") {
      return this.close(CLOSE_UNSUPPORTED, "messages must be JSON text");
    }
    this.#listener.onMessage(data);
    this.#releaseSent();
    const isKnown = this.session.isAuthenticated;
    if (data.length > (isKnown ? HTTP_JSON_BYTES_MAX : HTTP_SOCKET_BYTES_UNAUTHENTICATED)) {
      return this.close(CLOSE_TOO_LARGE, "the message is too large");
    }
    const input = this.#input;
    while (!this.#isWaiting) {
      if (input.isEmpty && !this.#isYielding && !this.#isBacklogFull()) return this.#answer(data);
      if (input.defer(data)) return this.#resume();
      if (this.#backlog.isOverrun) this.#listener.onOverrun();
      if (input.isEmpty) return this.#answer(data);
      this.#answer(input.take());
      if (this.session.isClosing) return;
    }
    if (!input.add(data)) this.close(CLOSE_TRY_LATER, "too many messages are queued");
  }

  #isBacklogFull(): boolean {
    if (this.#unsentCount >= HTTP_SOCKET_PENDING_MAX / 2) return true;
    // The backlog can only have shrunk, so it is measured only if it seems full.
    if (!this.#backlog.isFull) return false;
    this.measureBacklog();
    return this.#backlog.isFull;
  }

  /** Updates the client's part of the worker's backlog. */
  measureBacklog(): void {
    const isGone = this.#hasLeft || this.#isDropped;
    this.#backlog.limitTo((isGone ? 0 : this.#output.bytes) + this.#unsentBytes);
  }

  #answer(text: string): void {
    const { bodies } = this.#tools, bytes = parsedBytes(text);
    if (typeof bytes === "string") return this.#fail(`ERR the message is too large: ${bytes}`);
    if (!bodies.hold(this.#runningMemory, text.length + bytes)) {
      return this.close(CLOSE_TRY_LATER, "too much memory is held by pending requests");
    }
    const delivered = this.#tools.services.messages.deliverPosted(this.session);
    if (delivered === null) return this.#handleAndRelease(text);
    this.#isWaiting = true;
    void awaitInRuntime(delivered).then(() => {
      this.#isWaiting = false;
      this.#handleAndRelease(text);
      this.#resume();
    });
  }

  #handleAndRelease(text: string): void {
    if (!this.session.isClosing) this.#handle(text);
    if (!this.#isWaiting) this.#tools.bodies.release(this.#runningMemory);
  }

  #handle(text: string): void {
    let value: unknown;
    try {
      value = parseExact(withoutBom(text));
    } catch (error) {
      return this.#fail(`ERR the message is not valid JSON: ${(error as Error).message}`);
    }
    const prefix = takePrefix(value);
    const words = commandOf(value);
    if (typeof words === "string") return this.#rejectCommand(`ERR command.${words}`, prefix);
    const issue = requestIssue(value, words !== null);
    if (issue !== null) return this.#fail(`ERR ${issue}`, prefix);
    const request = value as z.infer<typeof SocketRequest>;
    if ("command" in request) {
      // Count one byte per character, because the exact UTF-8 length is costly to compute.
      this.#tools.counters[COUNTER.bytesIn] += text.length;
      const tooLong = sizeError([words!], this.#tools.services.settings.valueBytesMax);
      if (tooLong === null) this.#run(words!, prefix, request.typed === true);
      else this.#rejectCommand(`ERR ${tooLong}`, prefix);
    } else if (!this.session.isAuthenticated) this.#fail(NO_AUTH);
    else if ("subscribe" in request && this.#refusal(request.subscribe) !== null) {
      this.#fail(this.#refusal(request.subscribe)!);
    } else if ("subscribe" in request && typeof request.subscribe === "object") {
      this.#listen(request.subscribe);
    } else if ("unsubscribe" in request && typeof request.unsubscribe === "object") {
      this.#stopListening(request.unsubscribe);
    } else if ("subscribe" in request) {
      this.#sendInOrder(`{"subscribed":"${request.subscribe}"}`);
      const after = "after" in request ? request.after ?? 0 : 0;
      const dayFrom = "dayFrom" in request ? request.dayFrom : undefined;
      this.#listener.onSubscribed(request.subscribe, true, after, dayFrom);
    } else {
      this.#listener.onSubscribed(request.unsubscribe, false, 0);
      this.#sendInOrder(`{"unsubscribed":"${request.unsubscribe}"}`);
    }
  }

  mayRun(command: string): boolean {
    return commandDenial(this.session, command) === null;
  }

  mayChangeSomeKey(command: string): boolean {
    return this.session.permissions?.mayChangeSomeKey(command) ?? true;
  }

  /** Why the client may not receive the dashboard feed now, or null. */
  get feedDenial(): string | null {
    return this.session.isAuthenticated ? commandDenial(this.session, "info") : NO_AUTH;
  }

  /**
   * Why the client may not receive the stats feed now, or null. The permission for INFO is enough
   * too, because INFO shows the same figures.
   */
  get statsDenial(): string | null {
    if (!this.session.isAuthenticated) return NO_AUTH;
    return this.feedDenial === null ? null : commandDenial(this.session, "stats");
  }

  /** Returns why the client's user may not subscribe to `wanted`, or null. */
  #refusal(wanted: ChannelNames | Feed): string | null {
    const permissions = this.session.permissions;
    if (typeof wanted === "string") return wanted === "stats" ? this.statsDenial : this.feedDenial;
    const denial = (wanted.channels?.length ? commandDenial(this.session, "subscribe") : null) ??
      (wanted.patterns?.length ? commandDenial(this.session, "psubscribe") : null);
    if (denial !== null) return denial;
    const isDenied = permissions !== null &&
      namesIn(wanted).some(([kind, name]) => !permissions.mayUseChannel(name, kind === PATTERN));
    return isDenied ? "NOPERM No permissions to access a channel" : null;
  }

  #listen(names: ChannelNames): void {
    const { messages, config } = this.#tools.services;
    for (const [kind, name] of namesIn(names)) {
      if (name.length > config.keyBytesMax) {
        return this.#fail(channelTooLong(name.length, config.keyBytesMax));
      }
      if (!messages.subscribe(this.session, kind, name, false)) return this.#fail(CHANNELS_FULL);
    }
    this.#sendInOrder(`{"subscribed":${JSON.stringify(names)}}`);
  }

  #stopListening(names: ChannelNames): void {
    for (const [kind, name] of namesIn(names)) {
      this.#tools.services.messages.unsubscribe(this.session, kind, name);
    }
    this.#sendInOrder(`{"unsubscribed":${JSON.stringify(names)}}`);
  }

  #run(command: (string | Uint8Array)[], prefix: string, isTyped: boolean): void {
    const { runner, writers } = this.#tools;
    const frame: JsonFrame = {
      result: `${prefix}"result":`,
      error: `${prefix}"error":`,
      end: "}",
      isTyped,
    };
    const writer = writers.takeJson(frame);
    const waiting = runner.start(this.session, [command], writer);
    if (!runner.isParked) {
      // While a reply waits only for the WAL, the next message may run, as over TCP.
      const text = this.#takeText(writer);
      if (waiting === null && this.#unsentCount === 0) this.#sendText(text);
      else this.#sendAfter(waiting, () => text, text.length);
      return;
    }
    this.#isWaiting = true;
    const replied = waiting!.catch((error) => {
      writer.discard();
      throw error;
    });
    this.#sendAfter(replied, () => {
      this.#isWaiting = false;
      this.#tools.bodies.release(this.#runningMemory);
      return this.#takeText(writer);
    }, 0);
  }

  #sendInOrder(text: string): void {
    if (this.#unsentCount === 0) this.send(text);
    else this.#sendAfter(null, () => text, text.length);
  }

  /** Takes the reply, which is empty after CLIENT REPLY OFF, and returns the writer to its pool. */
  #takeText(writer: JsonWriter): string {
    const text = writer.count > 0 && writer.isComplete
      ? takeJsonText(writer, this.#memory.hold)
      : "";
    this.#tools.writers.releaseJson(writer);
    if (!this.session.isClosing) this.#countReply(text.length);
    return text;
  }

  #countReply(bytes: number): void {
    this.#backlog.add(bytes);
    this.#workBytes += bytes + (this.isDeferred ? DEFERRED_WORK_BYTES : 0);
    if (this.#workBytes >= LARGE_PIECE_BYTES && !this.#isYielding) void this.#yield();
    if (this.#hasLeft) this.#discardedBytes += bytes;
    if (this.#discardedBytes > this.#tools.services.settings.clientOutputBytesMax) {
      this.#input.clear();
    }
  }

  #sendText(text: string): void {
    // Feeds are not counted, so that watching the metrics does not change them.
    this.#tools.counters[COUNTER.bytesOut] += text.length;
    if (text !== "") this.send(text);
    if (text.length > LARGE_PIECE_BYTES) this.#listener.onLongReply(text.length);
    this.#releaseSent();
    if (this.session.isClosing && this.#unsentCount === 0) this.close(CLOSE_NORMAL, "");
  }

  /**
   * Sends a reply after the earlier ones and after `waiting`, and then continues with queued
   * messages.
   */
  #sendAfter(waiting: Promise<void> | null, text: () => string, bytes: number): void {
    this.#unsentCount++;
    this.#unsentBytes += bytes;
    // A rejection is handled after the earlier replies, and must not be reported as unhandled
    // before then.
    waiting?.catch(() => {});
    this.#lastSend = this.#lastSend.then(() => waiting).then(() => {
      this.#unsentCount--;
      this.#unsentBytes -= bytes;
      this.#sendText(text());
      this.#resume();
      // The WAL has failed, so no reply may be sent, or the process is ending.
    }).catch(() => this.close(CLOSE_INTERNAL, "the WAL failed: changes may not be durable"));
    const { clientOutputBytesMax } = this.#tools.services.settings;
    if (this.#unsentCount > HTTP_SOCKET_PENDING_MAX || this.#unsentBytes > clientOutputBytesMax) {
      this.close(CLOSE_TRY_LATER, "too many replies are waiting for the WAL");
    }
  }

  /** Releases the memory of long replies once they are sent, which the runtime does not report. */
  #releaseSent(): void {
    if (!this.#memory.isHolding) return;
    const isSent = this.waitingBytes + this.#unsentBytes === 0;
    if (isSent || this.#hasLeft || this.#isDropped) this.#memory.noteDrained();
    else this.#output.poll();
  }

  /** Handles queued messages until one has to wait, or the client has to read. */
  #resume(): void {
    const input = this.#input;
    this.#releaseSent();
    while (!this.#isWaiting && !input.isEmpty) {
      if (this.#isYielding || this.#isBacklogFull()) {
        input.hasDeferred = true;
        if (!this.#isYielding) this.#output.poll();
        return;
      }
      this.#answer(input.take());
    }
    if (this.#hasLeft && (!input.hasDeferred || this.session.isWaiting)) this.#closed();
  }

  async #yield(): Promise<void> {
    this.#isYielding = true;
    const turnCount = Math.min(SKIPPED_TURNS_MAX, Math.floor(this.#workBytes / TURN_BYTES));
    for (let i = 0; i < turnCount; i++) await this.#tools.turns.wait();
    this.#isYielding = false;
    this.#workBytes = 0;
    this.#resume();
  }

  /**
   * Replies with an error. An open transaction then fails at EXEC, as after any command that cannot
   * be queued.
   */
  #rejectCommand(text: string, prefix: string): void {
    if (this.session.transaction?.isOpen) this.#tools.engine.transactions.queue.abort(this.session);
    this.#fail(text, prefix);
  }

  /** Answers a message that could not be run. */
  #fail(text: string, prefix = "{"): void {
    this.#sendInOrder(`${prefix}"error":${JSON.stringify(text)}}`);
  }
}

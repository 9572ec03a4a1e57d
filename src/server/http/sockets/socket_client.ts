// One client of WebSocket: a JSON request per message, answered in order; knows no command.
import {
  HTTP_JSON_BYTES_MAX,
  HTTP_SOCKET_AUTH_MS_MAX,
  HTTP_SOCKET_BYTES_UNAUTHENTICATED,
  HTTP_SOCKET_CLOSE_MS_MAX,
  HTTP_SOCKET_CLOSE_MS_UNAUTHENTICATED,
  HTTP_SOCKET_OPEN_MS_MAX,
  HTTP_SOCKET_PENDING_MAX,
} from "../../../limits.ts";
import { CHANNELS_FULL, channelTooLong, NO_AUTH } from "../../../protocol/error_replies.ts";
import { CHANNEL, type NameKind, PATTERN } from "../../../messages/messages.ts";
import { COUNTER } from "../../../telemetry/metrics.ts";
import type { JsonFrame, JsonWriter } from "../../../protocol/json_writer.ts";
import { withoutMark } from "../json/body_text.ts";
import { wordsOf } from "../json/command_body.ts";
import { parseExact, WrittenNumber } from "../json/exact_json.ts";
import type { Rights } from "../../../users/user_permissions.ts";
import type { HttpSession } from "../http_session.ts";
import { commandDenial } from "../equivalent_command.ts";
import type { HttpTools } from "../http_tools.ts";
import { takeJsonText } from "../json/json_body.ts";
import {
  argumentOf,
  type Bytes,
  type ChannelNames,
  issueText,
  SocketRequest,
} from "../json/json_schemas.ts";
import { SocketOutput } from "./socket_output.ts";

/** RFC 6455's codes. */
export const CLOSE_NORMAL = 1000;
export const CLOSE_GOING_AWAY = 1001;
const CLOSE_UNSUPPORTED = 1003;
const CLOSE_POLICY = 1008;
const CLOSE_TOO_LARGE = 1009;
const CLOSE_INTERNAL = 1011;
const CLOSE_TRY_LATER = 1013;

/** What is sent each second to who asks for it. */
export type Feed = "stats" | "dashboard";

interface SocketListener {
  /** `after` is the moment of the last sample that the client knows, 0 for none. */
  onSubscribed(feed: Feed, isOn: boolean, after: number): void;
  /** The client was told to go; why, for the log. */
  onDropped(reason: string): void;
  /** Called at least once when the client is gone. */
  onClosed(): void;
}

export class SocketClient {
  readonly #tools: HttpTools;
  readonly #output: SocketOutput;
  readonly #listener: SocketListener;
  /** Messages that came while a command waits. */
  readonly #pending: string[] = [];
  #pendingBytes = 0;
  #isWaiting = false;
  /** Whether it was told to go because it leaves too much unread. */
  #isDropped = false;
  /** Answers that wait for the log or for a command, in their order. */
  #unsent = 0;
  #unsentBytes = 0;
  #last: Promise<void> = Promise.resolve();
  readonly #createdAtMs = performance.now();
  /** Since when it has been without the password, 0 while it is authenticated. */
  #unknownSinceMs = this.#createdAtMs;

  constructor(
    tools: HttpTools,
    socket: WebSocket,
    readonly session: HttpSession,
    listener: SocketListener,
  ) {
    this.#tools = tools;
    this.#output = new SocketOutput(socket);
    this.#listener = listener;
    session.onKill = () => this.close(CLOSE_POLICY, "killed");
    session.unreadBytes = () => this.waitingBytes;
    session.onPush = (bytes, waitingBytesMax) => this.#watched(bytes, waitingBytesMax);
    socket.onmessage = ({ data }) => this.#received(data);
    socket.onopen = () => {
      if (session.isClosing) socket.close(CLOSE_POLICY);
    };
    // The close event follows, but not where the connection was never open.
    socket.onerror = () => {
      if (socket.readyState === WebSocket.CONNECTING) this.#closed();
    };
    socket.onclose = () => this.#closed();
  }

  /** Bytes that the client has not taken yet. */
  get waitingBytes(): number {
    return this.#output.bytes;
  }

  send(text: string): void {
    this.#output.send(text);
    const { clientOutputBytesMax } = this.#tools.services.settings;
    if (this.waitingBytes > clientOutputBytesMax) this.dropUnread();
  }

  /** Ends a client that leaves too much unread. */
  dropUnread(): void {
    if (this.#isDropped) return;
    this.#isDropped = true;
    this.#tools.counters[COUNTER.connectionsDroppedSlow]++;
    const bytes = this.waitingBytes;
    this.close(CLOSE_POLICY, "replies were not read");
    this.#listener.onDropped(`replies of ${bytes} bytes were not read`);
  }

  /** Lines of MONITOR, `+line\r\n` each; or messages of channels, each a line of JSON. */
  #watched(bytes: Uint8Array, waitingBytesMax: number): void {
    const text = new TextDecoder().decode(bytes);
    if (text.startsWith("+")) {
      const lines = text.split("\r\n").slice(0, -1);
      this.send(JSON.stringify({ monitor: lines.map((line) => line.slice(1)) }));
    } else for (const line of text.split("\n").slice(0, -1)) this.send(line);
    if (this.waitingBytes > waitingBytesMax) this.dropUnread();
  }

  close(code: number, reason: string): void {
    this.session.isClosing = true;
    this.#pending.length = 0;
    this.#output.close(code, reason, code !== CLOSE_NORMAL);
  }

  /**
   * Called now and then: ends a client that does not authenticate, since the runtime gathers a message in pieces
   * without a limit and tells of it at its end alone. One that was closed and does not answer is gone all the same.
   */
  sweep(): void {
    const nowMs = performance.now(), isKnown = this.session.isAuthenticated;
    // Of a client that leaves before it has its answer the runtime says nothing.
    if (
      this.#output.isOpening && nowMs - this.#createdAtMs >= HTTP_SOCKET_OPEN_MS_MAX
    ) return this.#closed();
    if (isKnown) this.#unknownSinceMs = 0;
    else if (this.#unknownSinceMs === 0) this.#unknownSinceMs = nowMs;
    else if (!this.session.isClosing && nowMs - this.#unknownSinceMs >= HTTP_SOCKET_AUTH_MS_MAX) {
      return this.close(CLOSE_POLICY, "authentication timed out");
    }
    const waitMs = isKnown ? HTTP_SOCKET_CLOSE_MS_MAX : HTTP_SOCKET_CLOSE_MS_UNAUTHENTICATED;
    if (this.#output.isLost(nowMs, waitMs)) this.#closed();
  }

  #closed(): void {
    this.session.isClosing = true;
    this.#pending.length = 0;
    this.#output.closed();
    this.#listener.onClosed();
  }

  #received(data: unknown): void {
    if (this.session.isClosing) return;
    if (typeof data !== "string") {
      return this.close(CLOSE_UNSUPPORTED, "messages must be JSON text");
    }
    const isKnown = this.session.isAuthenticated;
    if (data.length > (isKnown ? HTTP_JSON_BYTES_MAX : HTTP_SOCKET_BYTES_UNAUTHENTICATED)) {
      return this.close(CLOSE_TOO_LARGE, "the message is too large");
    }
    if (!this.#isWaiting) return this.#answer(data);
    this.#pendingBytes += data.length;
    if (
      this.#pending.length >= HTTP_SOCKET_PENDING_MAX || this.#pendingBytes > HTTP_JSON_BYTES_MAX
    ) {
      return this.close(CLOSE_TRY_LATER, "too many messages are queued");
    }
    this.#pending.push(data);
  }

  #answer(text: string): void {
    let value: unknown;
    try {
      value = parseExact(withoutMark(text));
    } catch (error) {
      return this.#fail(`ERR the message is not valid JSON: ${(error as Error).message}`);
    }
    const prefix = takePrefix(value);
    const words = commandOf(value);
    if (typeof words === "string") return this.#fail(`ERR command.${words}`, prefix);
    // The words were looked at already, which the schema does much more slowly.
    const parsed = SocketRequest.safeParse(
      words === null ? value : { ...value as object, command: [""] },
    );
    if (!parsed.success) return this.#fail(`ERR ${issueText(parsed.error)}`, prefix);
    const request = parsed.data;
    if ("command" in request) {
      // As if all were ASCII: a look at each character would cost more than the number is worth.
      this.#tools.counters[COUNTER.bytesIn] += text.length;
      this.#run(words!, prefix);
    } else if (!this.session.isAuthenticated) this.#fail(NO_AUTH);
    else if ("subscribe" in request && this.#refusal(request.subscribe) !== null) {
      this.#fail(this.#refusal(request.subscribe)!);
    } else if ("subscribe" in request && typeof request.subscribe === "object") {
      this.#listen(request.subscribe);
    } else if ("unsubscribe" in request && typeof request.unsubscribe === "object") {
      this.#stopListening(request.unsubscribe);
    } else if ("subscribe" in request) {
      this.#tellInOrder(`{"subscribed":"${request.subscribe}"}`);
      const after = "after" in request ? request.after ?? 0 : 0;
      this.#listener.onSubscribed(request.subscribe, true, after);
    } else {
      this.#listener.onSubscribed(request.unsubscribe, false, 0);
      this.#tellInOrder(`{"unsubscribed":"${request.unsubscribe}"}`);
    }
  }

  /** Why the client may not receive the stats and dashboard feeds now, or null. */
  get feedDenial(): string | null {
    return this.session.isAuthenticated ? commandDenial(this.session, "info") : NO_AUTH;
  }

  /** Why the client's user may not listen to that; null: it may. */
  #refusal(wanted: ChannelNames | Feed): string | null {
    const rights = this.session.rights as Rights | null;
    if (typeof wanted === "string") return this.feedDenial;
    const denial = (wanted.channels?.length ? commandDenial(this.session, "subscribe") : null) ??
      (wanted.patterns?.length ? commandDenial(this.session, "psubscribe") : null);
    if (denial !== null) return denial;
    const isDenied = rights !== null &&
      namesIn(wanted).some(([kind, name]) => !rights.mayUseChannel(name, kind === PATTERN));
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
    this.#tellInOrder(`{"subscribed":${JSON.stringify(names)}}`);
  }

  #stopListening(names: ChannelNames): void {
    for (const [kind, name] of namesIn(names)) {
      this.#tools.services.messages.unsubscribe(this.session, kind, name);
    }
    this.#tellInOrder(`{"unsubscribed":${JSON.stringify(names)}}`);
  }

  #run(command: (string | Uint8Array)[], prefix: string): void {
    const { runner, writers } = this.#tools;
    const frame: JsonFrame = { result: `${prefix}"result":`, error: `${prefix}"error":`, end: "}" };
    const writer = writers.takeJson(frame);
    const waiting = runner.start(this.session, [command], writer);
    if (!runner.isParked) {
      // If only the log is waited for, the next message may run meanwhile, as over TCP.
      const text = this.#textOf(writer);
      if (waiting === null && this.#unsent === 0) this.#tell(text);
      else this.#tellAfter(waiting, () => text, text.length);
      return;
    }
    this.#isWaiting = true;
    const replied = waiting!.catch((error) => {
      writer.discard();
      throw error;
    });
    this.#tellAfter(replied, () => {
      this.#isWaiting = false;
      return this.#textOf(writer);
    }, 0);
  }

  #tellInOrder(text: string): void {
    if (this.#unsent === 0) this.send(text);
    else this.#tellAfter(null, () => text, text.length);
  }

  /** The answer, empty if CLIENT REPLY has silenced it; the writer is given back. */
  #textOf(writer: JsonWriter): string {
    const text = writer.count > 0 ? takeJsonText(writer) : "";
    this.#tools.writers.giveJson(writer);
    return text;
  }

  #tell(text: string): void {
    // The feeds are not counted: who looks at the numbers is to leave no trace in them.
    this.#tools.counters[COUNTER.bytesOut] += text.length;
    if (text !== "") this.send(text);
    if (this.session.isClosing && this.#unsent === 0) this.close(CLOSE_NORMAL, "");
  }

  /** Sends an answer behind those before it, once what it waits for has come; then goes on. */
  #tellAfter(waiting: Promise<void> | null, text: () => string, bytes: number): void {
    this.#unsent++;
    this.#unsentBytes += bytes;
    // Looked at when its turn comes; until then it must not count as nobody's.
    waiting?.catch(() => {});
    this.#last = this.#last.then(() => waiting).then(() => {
      this.#unsent--;
      this.#unsentBytes -= bytes;
      this.#tell(text());
      this.#goOn();
      // The log failed, and nothing may be told of what ran; or the process is about to end.
    }).catch(() => this.close(CLOSE_INTERNAL, "the WAL failed: changes may not be durable"));
    const { clientOutputBytesMax } = this.#tools.services.settings;
    if (this.#unsent > HTTP_SOCKET_PENDING_MAX || this.#unsentBytes > clientOutputBytesMax) {
      this.close(CLOSE_TRY_LATER, "too many replies are waiting for the WAL");
    }
  }

  /** Answers what came meanwhile, until one of them waits again. */
  #goOn(): void {
    while (!this.#isWaiting && this.#pending.length > 0) {
      const text = this.#pending.shift()!;
      this.#pendingBytes -= text.length;
      this.#answer(text);
    }
  }

  /** An answer to what could not be run. */
  #fail(text: string, prefix = "{"): void {
    this.#tellInOrder(`${prefix}"error":${JSON.stringify(text)}}`);
  }
}

function namesIn({ channels = [], patterns = [] }: ChannelNames): [NameKind, Uint8Array][] {
  const bytesOf = (name: Bytes) => {
    const value = argumentOf(name);
    return typeof value === "string" ? new TextEncoder().encode(value) : value;
  };
  return [
    ...channels.map((name): [NameKind, Uint8Array] => [CHANNEL, bytesOf(name)]),
    ...patterns.map((name): [NameKind, Uint8Array] => [PATTERN, bytesOf(name)]),
  ];
}

/** The words of a message that has some; or what is wrong with them. */
function commandOf(message: unknown): (string | Uint8Array)[] | string | null {
  const { command } = (message ?? {}) as { command?: unknown };
  return Array.isArray(command) && command.length > 0 ? wordsOf(command) : null;
}

/** How the answer to a message begins: with its id, if it has one. An id that no double holds is taken out of it. */
function takePrefix(message: unknown): string {
  if (typeof message !== "object" || message === null || !("id" in message)) return "{";
  const { id } = message;
  if (id instanceof WrittenNumber) {
    message.id = null;
    return `{"id":${id.text},`;
  }
  const isId = typeof id === "string" || typeof id === "number" || id === null;
  return isId ? `{"id":${JSON.stringify(id)},` : "{";
}

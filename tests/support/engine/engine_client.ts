// A client of an engine in this thread. It sends bytes through the real parser, and returns the
// bytes of the replies.
import type { Engine } from "../../../src/engine/engine.ts";
import { WAIT } from "../../../src/engine/run_result.ts";
import { READ_NO_WAIT, type ReadMode } from "../../../src/session.ts";
import { ARGUMENTS_MAX, INLINE_BYTES_MAX, WORD_PADDING_BYTES } from "../../../src/limits.ts";
import { JsonWriter, RESULT_FRAME } from "../../../src/protocol/json_writer.ts";
import { ReplyBuffer } from "../../../src/protocol/reply_buffer.ts";
import { type ParseLimits, RequestBatch } from "../../../src/protocol/request_batch.ts";
import { INLINE_REPLY_AUTO, parseRequests } from "../../../src/protocol/request_parser.ts";
import { RespWriter } from "../../../src/protocol/resp_writer.ts";
import { TextWriter } from "../../../src/protocol/text_writer.ts";
import { ReplyChunkPool } from "../../../src/server/chunk_pool.ts";
import { ClientSession } from "../../../src/engine/client_session.ts";
import { ErrorReply, type Reply, ReplyParser } from "../clients/reply_parser.ts";
import type { ReplyWriter } from "../../../src/protocol/reply_writer.ts";
import { takeJsonText } from "../../../src/server/http/json/json_body.ts";
import { latin1Bytes } from "../data/latin1_bytes.ts";

const LIMITS: ParseLimits = {
  bulkBytesMax: 2 ** 29,
  argumentsMax: ARGUMENTS_MAX,
  inlineBytesMax: INLINE_BYTES_MAX,
  outOfLineBytesMin: 2 ** 29,
  inlineReply: INLINE_REPLY_AUTO,
  authenticated: true,
};

let lastId = 1000;

class LocalSession extends ClientSession {
  readonly id = ++lastId;
  override speaksJson = false;
  readMode: ReadMode = READ_NO_WAIT;
  isNode = false;

  push(): void {}

  kill(): void {
    this.isClosing = true;
  }

  bufferedBytes(): { input: number; output: number } {
    return { input: 0, output: 0 };
  }
}

/** RESP for commands whose words are Latin-1. */
export function encodeCommands(commands: readonly (readonly string[])[]): string {
  return commands.map((words) =>
    `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`
  ).join("");
}

/** Throws unless the bytes are complete replies and nothing else. */
export function parseReplies(bytes: Uint8Array): Reply[] {
  const parser = new ReplyParser(), replies: Reply[] = [];
  parser.push(bytes);
  for (let reply = parser.next(); reply !== undefined; reply = parser.next()) replies.push(reply);
  if (!parser.idle) throw new Error("the last reply is incomplete");
  return replies;
}

export function errorOf(reply: Reply): string | null {
  return reply instanceof ErrorReply ? reply.text : null;
}

export class EngineClient {
  readonly session = new LocalSession(true, "127.0.0.1:1", "", 0);
  readonly #engine: Engine;
  readonly #beforeWaiting: () => void;
  readonly #batch = new RequestBatch();
  readonly #out = new ReplyBuffer(new ReplyChunkPool());
  readonly #resp = new RespWriter(this.#out);
  readonly #json = new JsonWriter(this.#out);
  readonly #text = new TextWriter(this.#out);

  /** `beforeWaiting` runs whenever a command has to wait, for instance to write the WAL. */
  constructor(engine: Engine, beforeWaiting: () => void = () => {}) {
    this.#engine = engine;
    this.#beforeWaiting = beforeWaiting;
  }

  /** Runs the commands as a pipeline and returns their replies. */
  async pipeline(commands: readonly (readonly string[])[]): Promise<Reply[]> {
    return parseReplies(await this.send(encodeCommands(commands)));
  }

  async command(...words: string[]): Promise<Reply> {
    const replies = await this.pipeline([words]);
    if (replies.length !== 1) throw new Error(`${words[0]} has ${replies.length} replies`);
    return replies[0];
  }

  /** Runs a command as HTTP and WebSocket do, and returns the JSON text of its reply. */
  async json(words: readonly string[]): Promise<string> {
    this.session.speaksJson = true;
    this.#json.begin(RESULT_FRAME);
    await this.#run(encodeCommands([words]), this.#json);
    this.session.speaksJson = false;
    return takeJsonText(this.#json);
  }

  /** Runs requests in RESP or the text protocol, given as Latin-1. */
  async send(request: string): Promise<Uint8Array> {
    await this.#run(request, this.#resp);
    return this.#out.takeBytes();
  }

  async #run(request: string, writer: ReplyWriter): Promise<void> {
    const engine = this.#engine, batch = this.#batch, { session } = this;
    const bytes = latin1Bytes(request, WORD_PADDING_BYTES);
    for (let at = 0; at < request.length && !session.isClosing;) {
      batch.reset(bytes, new DataView(bytes.buffer));
      at = parseRequests(batch, at, request.length, LIMITS);
      if (batch.commandCount === 0) throw new Error(batch.error ?? "the request is incomplete");
      for (let next = 0; next < batch.commandCount && !session.isClosing;) {
        const result = engine.run(session, batch, next, writer, this.#text);
        next = result.next;
        if (result.outcome !== WAIT) continue;
        const { wait, writeReply } = result;
        this.#beforeWaiting();
        // `Atomics.waitAsync()` does not keep the event loop alive.
        const timer = setInterval(() => this.#beforeWaiting(), 50);
        await wait.done;
        clearInterval(timer);
        writeReply();
      }
    }
    this.#out.errors.length = 0;
  }

  close(): void {
    this.#engine.forget(this.session);
  }
}

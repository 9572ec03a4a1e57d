// Runs RESP requests on this worker's engine, for the server itself. It is not subject to ACL rules or LOADING.
import { type Engine, PARKED } from "../engine/engine.ts";
import { ARGUMENTS_MAX, INLINE_BYTES_MAX } from "../limits.ts";
import { ReplyBuffer } from "../protocol/reply_buffer.ts";
import { type ParseLimits, RequestBatch } from "../protocol/request_batch.ts";
import { INLINE_REPLY_AUTO, parseRequests } from "../protocol/request_parser.ts";
import { RespWriter } from "../protocol/resp_writer.ts";
import { ReplyChunkPool } from "./chunk_pool.ts";
import { ClientSession } from "./client_session.ts";

/** The parser reads whole words past the end. */
const SLACK_BYTES = 8;
const LIMITS: ParseLimits = {
  bulkBytesMax: 2 ** 31 - 1,
  argumentsMax: ARGUMENTS_MAX,
  inlineBytesMax: INLINE_BYTES_MAX,
  outOfLineBytesMin: 2 ** 31 - 1,
  inlineReply: INLINE_REPLY_AUTO,
  authenticated: true,
};

class InternalSession extends ClientSession {
  readonly id = -1;
  readonly isLoader = true;
  override rightsVersion = Infinity;

  push(): void {}

  kill(): void {}

  bufferedBytes(): { input: number; output: number } {
    return { input: 0, output: 0 };
  }
}

export class InternalClient {
  readonly #session = new InternalSession(true, "", "", 0);
  readonly #batch = new RequestBatch();
  readonly #writer = new RespWriter(new ReplyBuffer(new ReplyChunkPool()));

  constructor(readonly engine: Engine) {}

  /** Returns the replies as RESP2. Throws if the requests are malformed. */
  async run(requests: Uint8Array): Promise<Uint8Array> {
    const { engine } = this, batch = this.#batch, writer = this.#writer;
    const bytes = new Uint8Array(requests.length + SLACK_BYTES);
    bytes.set(requests);
    for (let at = 0; at < requests.length;) {
      batch.reset(bytes, new DataView(bytes.buffer));
      at = parseRequests(batch, at, requests.length, LIMITS);
      if (batch.commandCount === 0) throw new Error(batch.error ?? "the request is incomplete");
      for (let next = 0; next < batch.commandCount;) {
        next = engine.run(this.#session, batch, next, writer, writer);
        if (engine.outcome === PARKED) (await engine.parked!)(writer);
      }
    }
    writer.out.errors.length = 0;
    return writer.out.takeBytes();
  }
}

// The context that a route handler gets: the request's user, session and body, and the objects that
// all requests of a worker share.
import { ConsistencyChoice } from "../../commands/cluster/consistency_choice.ts";
import type { Services } from "../../commands/services.ts";
import type { Engine } from "../../engine/engine.ts";
import { UNSURE } from "../../engine/single_read.ts";
import { HTTP_JSON_BYTES_MAX } from "../../limits.ts";
import type { ReplyValue } from "../../protocol/value_writer.ts";
import { COUNTER } from "../../telemetry/metrics.ts";
import { DEFAULT_USER } from "../../acl/users.ts";
import type { Command, CommandRunner } from "../command_runner.ts";
import type { BodyBudget, BodyHolder } from "./body_budget.ts";
import { contentLength } from "./content_length.ts";
import type { Downloads } from "./downloads.ts";
import { strictText, withoutBom } from "./json/body_text.ts";
import type { ReplyWriters } from "./reply_writers.ts";
import { RequestSession } from "./request_session.ts";
import type { BodyFailure, Uploads } from "./uploads.ts";
import { type InputBudget, UNBUDGETED_BYTES_MAX } from "../input_budget.ts";
import type { Turns } from "../loop_turns.ts";

/** What all requests and WebSocket clients of one worker share. */
export interface HttpTools {
  readonly services: Services;
  readonly engine: Engine;
  readonly runner: CommandRunner;
  readonly writers: ReplyWriters;
  readonly uploads: Uploads;
  readonly downloads: Downloads;
  readonly bodies: BodyBudget;
  readonly inputs: InputBudget;
  readonly lookupSession: RequestSession;
  readonly counters: Float64Array;
  readonly turns: Turns;
  /** Why the server should get no requests now, or null. */
  notReadyReason(): string | null;
  /** Accepts a WebSocket client. If the request has no user, the client must send AUTH. */
  upgrade(context: RequestContext): Promise<Response>;
}

/**
 * The client of a request. Reading its address is costly, so that is only done where it matters.
 */
export interface RemoteClient {
  readonly remoteAddr: Deno.Addr;
}

export type Answer = Response | Promise<Response>;

/** A body as text. Null if it is not UTF-8. */
export type BodyText = string | null | { readonly failure: BodyFailure };

export class RequestContext implements BodyHolder {
  heldBytes = 0;
  #session: RequestSession | null = null;

  /**
   * `url` is as the client sent it, and its path starts at `pathStart`. `userName` is null without
   * valid credentials, which only open routes accept. `level` is null for the server's consistency
   * level.
   */
  constructor(
    readonly tools: HttpTools,
    readonly request: Request,
    readonly url: string,
    readonly pathStart: number,
    readonly client: RemoteClient,
    readonly userName: string | null,
    readonly level: number | null,
  ) {}

  get session(): RequestSession {
    if (this.#session !== null) return this.#session;
    const session = new RequestSession(this.tools.engine);
    session.request = this.request;
    if (this.level !== null) session.consistency = new ConsistencyChoice(this.level);
    return this.#session = this.#logIn(session);
  }

  /**
   * Looks up the key that starts at `keyAt` in the URL, without a batch. Returns the same results
   * as `SingleReader.look()`. A lookup never waits, so all requests share one session for lookups.
   */
  lookUp(keyAt: number): number {
    const { runner, lookupSession } = this.tools;
    return this.level === null ? runner.look(this.#logIn(lookupSession), this.url, keyAt) : UNSURE;
  }

  #logIn(session: RequestSession): RequestSession {
    const { users } = this.tools.services, user = this.userName ?? DEFAULT_USER;
    session.isAuthenticated = this.userName !== null;
    if (session.user !== user || session.permissionsVersion !== users.version) {
      session.user = user;
      session.permissions = users.permissionsOf(user);
      session.permissionsVersion = users.version;
    }
    return session.select(0);
  }

  /** Runs commands in the request's session, and returns their replies. */
  async run(commands: readonly Command[]): Promise<ReplyValue[]> {
    const { runner, writers } = this.tools, writer = writers.takeValues();
    const waiting = runner.run(this.session, commands, writer);
    if (waiting !== null) await waiting;
    const values = writer.take();
    writers.releaseValues(writer);
    return values;
  }

  /** Counts the bytes of a response's body. The runtime does not report the size of headers. */
  countSent(bytes: number): void {
    this.tools.counters[COUNTER.bytesOut] += bytes;
  }

  /**
   * Reads a body of at most `bytesMax` bytes. It counts against the worker's budget until the
   * response.
   */
  async readBody(bytesMax: number): Promise<Uint8Array<ArrayBuffer> | BodyFailure> {
    const { uploads, bodies } = this.tools, declared = Math.max(0, contentLength(this.request));
    if (declared > bytesMax) return "body-too-large";
    if (!bodies.hold(this, declared)) return "unavailable";
    const body = await uploads.read(this.request, bytesMax);
    // The length may have been overestimated, and the command may block for a long time.
    if (body.length <= UNBUDGETED_BYTES_MAX) this.tools.inputs.release(this);
    if (declared > 0 || typeof body === "string") return body;
    return bodies.hold(this, body.buffer.byteLength) ? body : "unavailable";
  }

  /**
   * Reads a JSON body without parsing it. Returns no promise if the body is short and has arrived.
   */
  readText(): BodyText | Promise<BodyText> {
    const { uploads, bodies } = this.tools, text = uploads.takeText(this.request);
    if (text === null) {
      return this.readBody(HTTP_JSON_BYTES_MAX).then((body) => {
        if (typeof body === "string") return { failure: body };
        const text = strictText(body);
        return text === null ? null : withoutBom(text);
      });
    }
    // The runtime returns an empty text for a body that is not UTF-8. It misses one case: a
    // four-byte character that lacks its last byte becomes U+FFFD.
    if (text === "" && contentLength(this.request) !== 0) return null;
    return bodies.hold(this, text.length) ? withoutBom(text) : { failure: "unavailable" };
  }
}

/** Passes a value to the next step, synchronously unless the value is a promise. */
export function andThen<Value>(
  value: Value | Promise<Value>,
  next: (value: Value) => Answer,
): Answer {
  return value instanceof Promise ? value.then(next) : next(value);
}

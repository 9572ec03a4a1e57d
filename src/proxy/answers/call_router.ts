// Takes each cache miss to the worker that runs the calls for its key, and the answer back.
//
// That is usually the client's own; see call_homes.ts. A client on another worker asks through the
// inboxes for all that has arrived. Its worker therefore buffers nothing, and a slow remote client
// behaves like a slow local one.
//
//   message   kind (u8) · ID (u32) · length of the JSON (u32) · JSON · bytes
import { free } from "../../bytes/buffer_pool.ts";
import type { Bus } from "../../process/bus.ts";
import { TOPIC } from "../../process/topics.ts";
import type { ProxyParts } from "../calls/proxy_parts.ts";
import type { AnswerSource, Piece } from "../messages/answer_source.ts";
import { type Bytes, NO_BYTES } from "../messages/body_source.ts";
import type { CallHomes } from "./call_homes.ts";
import type { CallRequest } from "./call_request.ts";
import { type Following, type Joined, RunningCalls } from "./running_calls.ts";

/** The kinds of message to the worker that runs the call. */
const FOLLOW = 0, READ = 1, CLOSE = 2;
/** The replies to FOLLOW and READ. */
const JOINED = 3, PIECE = 4, END = 5, CUT = 6;
const HEADER_BYTES = 9;
/** Copying a longer body would hold up both workers. Its request waits for the call's lease instead. */
const SENT_BYTES_MAX = 4 * 2 ** 20;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

interface Message {
  readonly kind: number;
  readonly json?: CallRequest | Joined | undefined;
  readonly bytes?: Bytes;
}

export class CallRouter {
  readonly #parts: ProxyParts;
  readonly #bus: Bus;
  readonly #homes: CallHomes;
  readonly #workerCount: number;
  readonly #calls: RunningCalls;
  /** This worker's clients that await a reply, by ID. */
  readonly #replyCallbacks = new Map<number, (reply: Message) => void>();
  /** The readers that this worker holds for other workers' clients, by sender and ID. */
  readonly #remoteReaders = new Map<number, AnswerSource>();
  #lastId = 0;

  constructor(parts: ProxyParts, bus: Bus, homes: CallHomes) {
    this.#parts = parts;
    this.#bus = bus;
    this.#homes = homes;
    this.#workerCount = bus.outbox.others.length + 1;
    this.#calls = new RunningCalls(parts, homes);
    bus.reader.listen(TOPIC.proxy, (bytes, start, end, sender) => {
      const view = new DataView(bytes.buffer, bytes.byteOffset + start);
      const id = view.getUint32(1, true), jsonEnd = start + HEADER_BYTES + view.getUint32(5, true);
      const text = decoder.decode(bytes.subarray(start + HEADER_BYTES, jsonEnd));
      const json = text === "" ? undefined : JSON.parse(text);
      const message = { kind: bytes[start], json, bytes: bytes.slice(jsonEnd, end) };
      if (message.kind >= JOINED) this.#replyCallbacks.get(id)?.(message);
      else this.#serve(sender, id, message).catch(parts.logError);
    });
  }

  follow(request: CallRequest, body: Bytes): Following {
    const worker = this.#homes.enter(request.key);
    const isLong = body.length > SENT_BYTES_MAX && !request.isStreamed;
    if (worker === this.#homes.workerIndex || isLong) return this.#calls.follow(request, body);
    const id = this.#lastId = (this.#lastId + 1) >>> 0;
    let sent: Promise<unknown> = Promise.resolve(), isClosed = false;
    const ask = (message: Message, onReply: (reply: Message) => void) => {
      this.#replyCallbacks.set(id, onReply);
      sent = this.#send(worker, id, message);
    };
    const next = (take: (piece: Piece) => void) =>
      ask(
        { kind: READ },
        ({ kind, bytes }) => take(kind === PIECE ? bytes! : kind === END ? "end" : "cut"),
      );
    const close = () => {
      if (isClosed) return;
      isClosed = true;
      this.#replyCallbacks.delete(id);
      // CLOSE must not overtake a long FOLLOW.
      void sent.then(() => this.#send(worker, id, { kind: CLOSE }));
    };
    const joined = new Promise<Joined>((resolve) =>
      ask({ kind: FOLLOW, json: request, bytes: body }, ({ json }) => resolve(json as Joined))
    );
    return { joined, next, close };
  }

  async #serve(sender: number, id: number, { kind, json, bytes }: Message): Promise<void> {
    const client = id * this.#workerCount + sender, reader = this.#remoteReaders.get(client);
    let reply: Message;
    if (kind === FOLLOW) {
      const following = this.#calls.follow(json as CallRequest, bytes!);
      this.#remoteReaders.set(client, following);
      reply = { kind: JOINED, json: await following.joined };
    } else if (kind === READ) {
      const piece = await new Promise<Piece>((resolve) => reader!.next(resolve));
      reply = typeof piece === "object"
        ? { kind: PIECE, bytes: piece }
        : { kind: piece === "end" ? END : CUT };
    } else {
      this.#remoteReaders.delete(client);
      return reader?.close();
    }
    if (this.#remoteReaders.has(client)) await this.#send(sender, id, reply);
  }

  async #send(worker: number, id: number, message: Message): Promise<void> {
    const { kind, bytes = NO_BYTES } = message;
    const json = message.json ? encoder.encode(JSON.stringify(message.json)) : NO_BYTES;
    const whole = new Uint8Array(HEADER_BYTES + json.length + bytes.length);
    const view = new DataView(whole.buffer), charge = this.#parts.budget.open();
    whole[0] = kind;
    view.setUint32(1, id, true);
    view.setUint32(5, json.length, true);
    whole.set(json, HEADER_BYTES);
    whole.set(bytes, HEADER_BYTES + json.length);
    charge.add(whole.length);
    await this.#bus.outbox.send([worker], TOPIC.proxy, whole, Infinity);
    charge.release();
    free(whole);
  }
}

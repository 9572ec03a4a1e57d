// Writes one HTTP/1 response: chooses its framing, and takes its body at the client's pace.
import { STATUS_CODES } from "node:http";
import { totalBytes } from "../../bytes/piecewise_bytes.ts";
import { remembered } from "../../bytes/memoized.ts";
import type { AnswerSource, Piece, ProxyAnswer } from "../messages/answer_source.ts";
import { type Bytes, partsReader } from "../messages/body_source.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import { freePiece } from "../resources/buffer_budget.ts";
import { PIECE_BYTES_MAX } from "../resources/proxy_limits.ts";
import { STATUSES_WITHOUT_BODY } from "./client_exchange.ts";
import type { Http1Head } from "./http1_head.ts";
import type { SocketOutput } from "./socket_output.ts";

/** Pieces that have already arrived share a write, until it has this length. */
const GATHERED_BYTES_MAX = 16_384;
const UNKNOWN = Infinity;
const dateText = remembered((seconds: number): string => new Date(1000 * seconds).toUTCString());
const statusLine = remembered((version: string, status: number): string =>
  `HTTP/${version} ${status} ${STATUS_CODES[status] ?? ""}\r\n`
);

export interface ResponseUser {
  readonly output: SocketOutput;
  /** Called when a piece that `fill()` had to wait for has been added to the output. */
  send(): void;
}

export class Http1Response {
  /** Set once nothing more will be added to the output. */
  ending: "end" | "cut" | null = null;
  /** Whether the connection cannot carry another response. */
  isLast = false;
  /** Whether the source has been asked for a piece, and has none yet. */
  isWaiting = false;
  /** The bytes of the body that have been added since the connection last reset this. */
  addedBytes = 0;
  readonly #user: ResponseUser;
  readonly #answer: ProxyAnswer;
  readonly #onEnd: () => void;
  #readParts: ((into: Bytes) => number) | null = null;
  #take: ((piece: Piece) => void) | null = null;
  #leftBytes = UNKNOWN;
  #isChunked = false;
  #isFilling = false;

  constructor(user: ResponseUser, answer: ProxyAnswer, onEnd: () => void) {
    this.#user = user;
    this.#answer = answer;
    this.#onEnd = onEnd;
  }

  /** Whether the whole body has been added. Its source may not have reported its end yet. */
  get isComplete(): boolean {
    return this.ending === "end" || this.#leftBytes === 0;
  }

  /** Adds the head to the output. The framing is always the proxy's own. */
  begin({ method, version }: Pick<Http1Head, "method" | "version">, asksToClose: boolean): void {
    const { status, headers } = this.#answer;
    const allowsBody = !STATUSES_WITHOUT_BODY.includes(status);
    const hasBody = allowsBody && method !== "HEAD";
    const { output } = this.#user;
    let hasDate = false;
    output.addText(statusLine(version, status));
    for (const { 0: name, 1: value } of headers) {
      if (name === "content-length" || name === "transfer-encoding") continue;
      if (name === "connection") this.isLast ||= value === "close";
      else output.addHeader(name, value);
      hasDate ||= name === "date";
    }
    this.#leftBytes = status === 205 ? 0 : lengthOf(this.#answer);
    if (this.#leftBytes === UNKNOWN) {
      this.#isChunked = hasBody && version === "1.1";
      this.isLast ||= hasBody && !this.#isChunked;
    } else if (allowsBody || status === 205) {
      output.addHeader("content-length", `${this.#leftBytes}`);
    }
    if (this.#isChunked) output.addHeader("transfer-encoding", "chunked");
    if (!hasDate) output.addHeader("date", dateText(Math.floor(Date.now() / 1000)));
    if (this.isLast || asksToClose) output.addHeader("connection", "close");
    else if (version === "1.0") output.addHeader("connection", "keep-alive");
    output.addText("\r\n");
    if (!hasBody) this.finish("end");
  }

  /** Adds the next bytes of the body to the output, as far as they have arrived. */
  fill(): void {
    const { body } = this.#answer;
    if (this.ending !== null) return;
    if ("next" in body) return this.#pull(body);
    const { output } = this.#user;
    const count = Math.min(this.#leftBytes, PIECE_BYTES_MAX);
    if (body.length === 1 && body[0].length === count) output.add(body[0]);
    else {
      this.#readParts ??= partsReader(body);
      this.#readParts(output.addSpace(count));
    }
    this.addedBytes += count;
    this.#leftBytes -= count;
    if (this.#leftBytes === 0) this.finish("end");
  }

  /** Frees the body. Idempotent. */
  finish(ending: "end" | "cut"): void {
    if (this.ending !== null) return;
    const { body } = this.#answer;
    this.ending = ending;
    this.isLast ||= ending === "cut";
    if ("next" in body) body.close();
    this.#onEnd();
  }

  #pull(source: AnswerSource): void {
    const { output } = this.#user;
    this.#take ??= this.#onPiece.bind(this);
    this.#isFilling = true;
    while (!this.isWaiting && this.ending === null && output.lengthBytes < GATHERED_BYTES_MAX) {
      this.isWaiting = true;
      source.next(this.#take);
    }
    this.#isFilling = false;
  }

  #onPiece(piece: Piece): void {
    if (this.ending !== null) return;
    this.isWaiting = false;
    // A body that differs from its announced length would run into the next response.
    if (piece === "end") {
      if (this.#isChunked) this.#user.output.addText("0\r\n\r\n");
      this.finish(this.#leftBytes === UNKNOWN || this.#leftBytes === 0 ? "end" : "cut");
    } else if (piece === "cut" || piece.length > this.#leftBytes) this.finish("cut");
    else if (piece.length > 0) this.#addPiece(piece);
    if (!this.#isFilling) this.#user.send();
  }

  #addPiece(piece: Bytes): void {
    const { output } = this.#user;
    if (this.#isChunked) output.addText(`${piece.length.toString(16)}\r\n`);
    output.add(piece);
    if (this.#isChunked) output.addText("\r\n");
    this.addedBytes += piece.length;
    this.#leftBytes -= piece.length;
    freePiece(piece);
  }
}

function lengthOf({ headers, body }: ProxyAnswer): number {
  if (!("next" in body)) return totalBytes(body);
  const announced = headerValue(headers, "content-length") ?? "";
  return /^\d{1,15}$/.test(announced) ? Number(announced) : UNKNOWN;
}

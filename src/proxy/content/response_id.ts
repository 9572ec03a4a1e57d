// Gives a stored or shared answer of the Responses API an ID of its own, because agents take a
// repeated ID for an edit of an earlier message. The new ID has the old one's length and prefix. The
// IDs of the response's items stay, since the provider may tie encrypted reasoning to them.
import { isBlank, skipBlanks, skipString } from "../../bytes/json_skipping.ts";
import { latin1 } from "../../bytes/latin1.ts";
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import {
  type AnswerSource,
  type Piece,
  type ProxyAnswer,
  sourceOf,
} from "../messages/answer_source.ts";
import type { Bytes } from "../messages/body_source.ts";
import type { Span } from "../messages/json_spans.ts";
import { DIGEST_HEADER, type Header, headerValue } from "../messages/proxy_headers.ts";
import { isStreamType } from "../messages/stream_types.ts";
import type { Charge } from "../resources/buffer_budget.ts";
import { CACHED_BYTES_MAX } from "../resources/proxy_limits.ts";
import type { AnswerDescription, Entry } from "../store/cache_entry.ts";
import { findId } from "./answer_id.ts";

const [QUOTE, DASH, LF] = new TextEncoder().encode('"-\n');
const HEX_DIGITS: Uint8Array = new TextEncoder().encode("0123456789abcdef");
const ID_PREFIX: RegExp = /^"(?:[a-z]+[_-])?/;
/**
 * The first member of an event that holds the response or its ID, and the rest of its line. A text
 * cannot match, because its quotes are escaped.
 */
const ID_HOLDER: RegExp = /("response(_id)?" ?:).*/g;

/** Returns a copy of an entry with a new ID. */
export function storedWithNewId(
  { description, body }: Entry<AnswerDescription>,
  charge: Pick<Charge, "allocate">,
): Entry<AnswerDescription> {
  const copy: Bytes = charge.allocate(body.length);
  copy.set(body);
  new IdChange(description.headers).apply(copy);
  const headers: Header[] = withoutDigests(description.headers);
  return { description: { ...description, headers }, body: copy };
}

/** Returns one client's share of a call's answer with a new ID. */
export function sharedWithNewId(answer: ProxyAnswer, charge: Pick<Charge, "add">): ProxyAnswer {
  const { status, body } = answer;
  if (status !== 200) return answer;
  const change: IdChange = new IdChange(answer.headers);
  const headers: Header[] = withoutDigests(answer.headers);
  if ("next" in body) return { status, headers, body: new ChangedSource(body, change, charge) };
  const whole: Bytes = joinBytes(body);
  change.apply(whole);
  return { status, headers, body: [whole] };
}

/** The replacement of one response's ID. */
class IdChange {
  readonly isStream: boolean;
  /** Both are JSON. The old one is the first that has been found. */
  #oldId: string | null = null;
  #newId: Uint8Array | null = null;

  constructor(headers: readonly Header[]) {
    this.isStream = isStreamType(headerValue(headers, "content-type") ?? "");
  }

  /** Overwrites the ID in a whole answer, or in whole lines of a stream. */
  apply(bytes: Uint8Array): void {
    if (!this.isStream) return this.#replace(bytes, findId(bytes));
    for (const { 0: line, 1: name, 2: isId, index } of latin1(bytes).matchAll(ID_HOLDER)) {
      const value: Uint8Array = bytes.subarray(index + name.length, index + line.length);
      this.#replace(value, isId ? stringAt(value) : findId(value));
    }
  }

  #replace(bytes: Uint8Array, span: Span | string): void {
    if (typeof span === "string" || span.end > bytes.length) return;
    const id: Uint8Array = bytes.subarray(span.start, span.end);
    const text: string = latin1(id);
    this.#oldId ??= text;
    this.#newId ??= randomLike(id, ID_PREFIX.exec(text)![0].length);
    if (text === this.#oldId) id.set(this.#newId);
  }
}

/** Holds back the last incomplete line of a stream, or all of a whole answer but its leading blanks. */
class ChangedSource implements AnswerSource {
  readonly #held: Bytes[] = [];
  #heldBytes: number = 0;
  #ready: AnswerSource = sourceOf([]);
  #ending: Piece | null = null;

  constructor(
    readonly source: AnswerSource,
    readonly change: IdChange,
    readonly charge: Pick<Charge, "add">,
  ) {}

  next(take: (piece: Piece) => void): void {
    this.#ready.next((piece) => {
      if (piece !== "end") take(piece);
      else if (this.#ending !== null) take(this.#ending);
      else {
        this.source.next((arrived) => {
          this.#receive(arrived);
          // A long line would otherwise take a level of the stack for each piece.
          queueMicrotask(() => this.next(take));
        });
      }
    });
  }

  close(): void {
    this.#ending ??= "cut";
    this.source.close();
  }

  #receive(piece: Piece): void {
    // The charge of a closed source has been released.
    if (this.#ending !== null) return;
    if (typeof piece === "string") {
      this.#ending = piece;
      return this.#release();
    }
    const isPadding: boolean = this.#heldBytes === 0 && piece.every(isBlank);
    const linesEnd: number = this.change.isStream ? piece.lastIndexOf(LF) + 1 : 0;
    const end: number = isPadding || this.#heldBytes > CACHED_BYTES_MAX ? piece.length : linesEnd;
    if (end > 0) {
      this.#held.push(piece.subarray(0, end));
      this.#release();
    }
    this.#held.push(piece.subarray(end));
    this.#heldBytes += piece.length - end;
    this.charge.add(piece.length - end);
  }

  #release(): void {
    const bytes: Bytes = joinBytes(this.#held.splice(0));
    this.change.apply(bytes);
    this.#ready = sourceOf([bytes]);
    this.charge.add(-this.#heldBytes);
    this.#heldBytes = 0;
  }
}

function stringAt(bytes: Uint8Array): Span | "absent" {
  const start: number = skipBlanks(bytes, 0);
  return bytes[start] === QUOTE ? { start, end: skipString(bytes, start) } : "absent";
}

/** Returns a JSON string that differs from `id` in each character after its prefix, except dashes. */
function randomLike(id: Uint8Array, prefixBytes: number): Uint8Array {
  return Uint8Array.from(id, (byte, at) => {
    if (at < prefixBytes || at === id.length - 1 || byte === DASH) return byte;
    const step: number = 1 + Math.floor(Math.random() * (HEX_DIGITS.length - 1));
    return HEX_DIGITS[(HEX_DIGITS.indexOf(byte) + step) % HEX_DIGITS.length];
  });
}

function withoutDigests(headers: readonly Header[]): Header[] {
  return headers.filter(([name]) => !DIGEST_HEADER.test(name));
}

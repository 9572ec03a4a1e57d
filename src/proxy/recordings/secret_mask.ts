// Replaces the secrets in the texts of one exchange: those that are known, and those of a known form.
import type { Span } from "../messages/json_spans.ts";
import { MASK, type SecretFinder, secretFinder, type SecretSpan } from "./secret_formats.ts";

interface Replacement extends Span {
  readonly text: string;
}

/** Further secrets are replaced only where they have their form, but not where they are repeated. */
const LEARNED_MAX: number = 64;
/** Further texts of an answer are not looked for in its request, so that the time stays linear. */
const COMPARED_MAX: number = 256;
/** What an answer keeps, because SDKs read it: the prefix of a client secret, and a JWT's claims. */
const READ_PART: RegExp = /^(?:ek_|eyJ[\w-]+\.eyJ[\w-]+\.)/;
/** The members whose strings a client joins across the events of a stream. */
const PIECE: RegExp = new RegExp(
  '"(content|text|delta|arguments|partial_json|thinking|reasoning(?:_content)?|response)": ?' +
    String.raw`"([^"\\]*(?:\\.[^"\\]*){0,4096})(?=")`,
  "g",
);
const RESPONSE_EVENT: RegExp = /"type": ?"response\./;

export class SecretMask {
  /** The secrets that were found by their form, and were not known before. */
  readonly learned: string[] = [];
  readonly #known: Set<string>;
  readonly #find: SecretFinder;
  /** The request as it is written, without its masks, if the texts are of its answer. */
  readonly #request: string | null;
  /** Whether the request has each of these texts. */
  readonly #compared: Map<string, boolean> = new Map();

  constructor(
    known: Iterable<string>,
    find: SecretFinder = secretFinder("request"),
    request: string | null = null,
  ) {
    this.#known = new Set(known);
    this.#find = find;
    this.#request = request;
  }

  /** Returns the mask for the answer to a request whose masked text is `request`. */
  forAnswer(request: string, shortKeys: Iterable<string> = []): SecretMask {
    const find: SecretFinder = secretFinder("answer", shortKeys);
    return new SecretMask(this.#known, find, request.replaceAll(MASK, "\0"));
  }

  learn(secret: string): void {
    if (this.learned.length === LEARNED_MAX || this.#known.has(secret) || this.#isData(secret)) {
      return;
    }
    // A slice would keep the whole text in memory.
    this.learned.push(structuredClone(secret));
    this.#known.add(secret);
  }

  hasKnownSecret(text: string): boolean {
    return this.#known.values().some((secret) => text.includes(secret));
  }

  apply(text: string): string {
    let before: string = text;
    let after: string = replaced(text, this.#replacementsIn(text));
    // A mask may uncover another match, and the scan of a folder must find nothing more to replace.
    while (after !== before) {
      before = after;
      after = replaced(
        before,
        new SecretMask([], this.#find, this.#request).#replacementsIn(before),
      );
    }
    return after;
  }

  /** Also replaces the secrets that are spread over several events. The first gets the mask. */
  applyToStream(text: string): string {
    // The other members of these events repeat whole texts.
    const hasOnlyDeltas: boolean = RESPONSE_EVENT.test(text);
    const matches = text.matchAll(PIECE).filter(([, name]) => !hasOnlyDeltas || name === "delta");
    const edits: Replacement[] = [...Map.groupBy(matches, ([, name]) => name).values()]
      .flatMap((pieces) => this.#replacementsAcross(pieces));
    return this.apply(replaced(text, edits.sort((a, b) => a.start - b.start)));
  }

  #replacementsAcross(pieces: readonly RegExpExecArray[]): Replacement[] {
    const joined: Replacement[] = this.#replacementsIn(pieces.map((piece) => piece[2]).join(""));
    const edits: Replacement[] = [];
    let next: number = 0;
    let pieceEnd: number = 0;
    for (const { 0: match, 2: value, index } of pieces) {
      const pieceStart: number = pieceEnd;
      pieceEnd += value.length;
      const shift: number = index + match.length - pieceEnd;
      for (; next < joined.length && joined[next].start < pieceEnd; next++) {
        const { start, end, text } = joined[next];
        edits.push({
          start: shift + Math.max(start, pieceStart),
          end: shift + Math.min(end, pieceEnd),
          text: start >= pieceStart ? text : "",
        });
        if (end > pieceEnd) break;
      }
    }
    return edits;
  }

  /** Returns them in order, and without overlaps. */
  #replacementsIn(text: string): Replacement[] {
    const spans: SecretSpan[] = this.#find(text)
      .filter(({ start, end }) => !this.#isData(text.slice(start, end)));
    for (const { start, end, mayBeWord } of spans) {
      if (!mayBeWord) this.learn(text.slice(start, end));
    }
    for (const secret of this.#known) {
      for (let at = text.indexOf(secret); at >= 0; at = text.indexOf(secret, at + secret.length)) {
        spans.push({ start: at, end: at + secret.length });
      }
    }
    return merged(spans).map(({ start, end }) => {
      const kept = this.#request === null ? null : READ_PART.exec(text.slice(start, end));
      return { start, end, text: (kept?.[0] ?? "") + MASK };
    });
  }

  /** An answer may repeat what its request has in clear, since the next request will have both. */
  #isData(text: string): boolean {
    if (this.#request !== null && this.#compared.size < COMPARED_MAX) {
      return this.#compared.getOrInsertComputed(text, () => this.#request!.includes(text));
    }
    return this.#compared.get(text) ?? false;
  }
}

/** Replaces words that are too short to be secrets, but may stand where a recording had one. */
export function withoutWords(text: string, words: Iterable<string>): string {
  return Array.from(words).reduce((rest, word) => {
    const pattern: string = String.raw`(?<![\w\\-](?<!\\[nrt]))${RegExp.escape(word)}(?![\w-])`;
    return rest.replace(new RegExp(pattern, "g"), MASK);
  }, text);
}

function merged(spans: Span[]): Span[] {
  const result: { start: number; end: number }[] = [];
  for (const { start, end } of spans.sort((a, b) => a.start - b.start)) {
    const last = result.at(-1);
    if (last !== undefined && start < last.end) last.end = Math.max(last.end, end);
    else result.push({ start, end });
  }
  return result;
}

function replaced(text: string, replacements: readonly Replacement[]): string {
  let result: string = "";
  let copied: number = 0;
  for (const { start, end, text: replacement } of replacements) {
    result += text.slice(copied, start) + replacement;
    copied = end;
  }
  return result + text.slice(copied);
}

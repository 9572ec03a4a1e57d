// Masks the fields of a request that may be credentials, such as `token`. They may also be data, so
// unlike a credential they are not left out, and still tell requests apart.
import { Buffer } from "node:buffer";
import { elementsOf, membersOf, parseJson, type Span, wholeSpan } from "../messages/json_spans.ts";
import { fieldRole, type Suspicion, suspicionOf } from "./credentials.ts";
import { DEPTH_MAX, ITEMS_MAX, looksLikeJson } from "./request_text.ts";
import { MASK, mayBeRandom, mayBeWord, randomTextIn } from "./secret_formats.ts";

interface Place {
  readonly suspicion: Suspicion | null;
  readonly isInConnection: boolean;
  readonly depth: number;
}

const TOP: Place = { suspicion: null, isInConnection: false, depth: 0 };
const QUOTE: number = 34;
/** The scheme and host of a URL, or else one part of its path or query. */
const URL_PART: RegExp = /^(\w+:\/\/[^/?]*)|[^/?&=#]+/g;
const URL_START: RegExp = /^\w+:\/\//;

export class SuspectFields {
  /** `onSecret` takes each masked text that is no ordinary word. */
  constructor(readonly onSecret: (secret: string) => void) {}

  /** Takes the text of a request, in which each JSON value is on one line. */
  mask(text: string, place: Place = TOP): string {
    if (!looksLikeJson(text)) return text;
    return text.replace(/[^\r\n]{8,}/g, (line) => {
      const bytes: Buffer = Buffer.from(line);
      const edits: [Span, string][] = [];
      this.#findEdits(bytes, wholeSpan(bytes), place, edits);
      if (edits.length === 0) return line;
      let result: string = "";
      let copied: number = 0;
      for (const [{ start, end }, string] of edits) {
        result += bytes.toString("utf8", copied, start) + JSON.stringify(string);
        copied = end;
      }
      return result + bytes.toString("utf8", copied);
    });
  }

  #findEdits(bytes: Buffer, span: Span, place: Place, edits: [Span, string][]): void {
    const value: Buffer = bytes.subarray(span.start, span.end);
    // A tensor is not split.
    if (place.depth > DEPTH_MAX || !value.includes(QUOTE)) return;
    const inner: Place = { ...place, depth: place.depth + 1 };
    if (value[0] === QUOTE) {
      const string: unknown = parseJson(value);
      const masked: unknown = typeof string === "string" ? this.#masked(string, inner) : string;
      if (masked !== string) edits.push([span, `${masked}`]);
      return;
    }
    for (const element of elementsOf(bytes, span, ITEMS_MAX) ?? []) {
      this.#findEdits(bytes, element, inner, edits);
    }
    for (const member of membersOf(bytes, span, ITEMS_MAX) ?? []) {
      const role = fieldRole(member.name, place.isInConnection);
      if (role === "data" && place.suspicion === null) continue;
      const isCertain: boolean = place.suspicion === "all" || place.suspicion === "headers";
      const suspicion = isCertain ? place.suspicion : suspicionOf(member.name) ?? place.suspicion;
      const isInConnection: boolean = role === "connection";
      this.#findEdits(bytes, member, { ...inner, suspicion, isInConnection }, edits);
    }
  }

  #masked(string: string, place: Place): string {
    const { suspicion, isInConnection } = place;
    if (suspicion !== null) return this.#maskedValue(string, suspicion);
    if (isInConnection && URL_START.test(string)) {
      return string.replace(URL_PART, (part, host) => host ?? this.#maskedValue(part, "random"));
    }
    // A form may have a batch file.
    return this.mask(string, place);
  }

  /** Keeps a text that has a mask already, so that each mask keeps its digest. */
  #maskedValue(text: string, suspicion: Suspicion): string {
    const isHarmless: boolean = suspicion === "random" && randomTextIn(text) === undefined;
    if (text === "" || text.includes(MASK) || isHarmless) return text;
    // A header may name the model, which its answer repeats.
    const isSecret: boolean = suspicion === "all" ? !mayBeWord(text) : mayBeRandom(text);
    // Elsewhere a quote or a backslash may belong to the JSON around the text.
    const repeated: string | undefined = /["\\]/.test(text) ? randomTextIn(text) : text;
    if (isSecret && repeated !== undefined) this.onSecret(repeated);
    return MASK;
  }
}

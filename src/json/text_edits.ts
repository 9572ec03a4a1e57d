// Changes to a JSON text, collected as replacements of byte ranges. The rest of the text is copied
// as it is.
import { afterComma, type JsonNode } from "./json_node.ts";
import { JsonOutput } from "./json_output.ts";

const COMMA = 44;
const SEPARATOR = Uint8Array.of(COMMA), NOTHING = new Uint8Array(0);
/** Pieces up to this length are joined, because an object for each would take more memory. */
const SHORT_PIECE_BYTES = 64;

interface Edit {
  readonly start: number;
  readonly end: number;
  /** The replacement. If it is a string, it must be ASCII. */
  readonly bytes: Uint8Array | string;
  /** Whether the edit removes the last member or element, and thus also the comma before it. */
  readonly removesLast?: boolean;
}

export class TextEdits {
  readonly #edits: Edit[] = [];

  constructor(readonly text: Uint8Array) {}

  get isEmpty(): boolean {
    return this.#edits.length === 0;
  }

  replace(node: JsonNode, bytes: Uint8Array | string): void {
    this.#edits.push({ start: node.start, end: node.end, bytes });
  }

  insert(offset: number, bytes: Uint8Array): void {
    this.#edits.push({ start: offset, end: offset, bytes });
  }

  /** Inserts a comma-separated list before an element. */
  insertBefore(element: JsonNode, list: Uint8Array): void {
    this.insert(element.start, list);
    this.insert(element.start, SEPARATOR);
  }

  /** Adds a comma-separated list at the end of an array or object. */
  append(container: JsonNode, list: Uint8Array): void {
    if (!container.isEmpty) this.insert(container.end - 1, SEPARATOR);
    this.insert(container.end - 1, list);
  }

  /** Removes a member or element, or those from `first` to `last`. */
  remove(first: JsonNode, last: JsonNode = first): void {
    const start = first.memberStart, { end } = last;
    const next = afterComma(this.text, end), removesLast = next < 0;
    this.#edits.push({ start, end: removesLast ? end : next, bytes: NOTHING, removesLast });
  }

  /** The pieces of the new text. An edit inside a range that is replaced has no effect. */
  result(): Uint8Array[] {
    const { text } = this, kept: Edit[] = [];
    for (let edit of this.#edits.sort((a, b) => a.start - b.start)) {
      if (edit.start < (kept.at(-1)?.end ?? 0)) continue;
      if (edit.removesLast) {
        let { start } = edit;
        while (kept.at(-1)?.end === start) start = kept.pop()!.start;
        while (text[start - 1] <= 32) start--;
        edit = { ...edit, start: text[start - 1] === COMMA ? start - 1 : start };
      }
      kept.push(edit);
    }
    const pieces: Uint8Array[] = [];
    // Short pieces are concatenated in `joined`. Its bytes from `joinedStart` on have not been
    // added to `pieces` yet.
    const joined = new JsonOutput(SHORT_PIECE_BYTES);
    let joinedStart = 0, at = 0;
    const listJoined = (): void => {
      if (joined.length > joinedStart) pieces.push(joined.bytes.subarray(joinedStart));
      joinedStart = joined.length;
    };
    const add = (from: Uint8Array | string, start: number, end: number): void => {
      if (typeof from === "string") return joined.ascii(from);
      if (end - start <= SHORT_PIECE_BYTES) return joined.write(from, start, end);
      listJoined();
      pieces.push(end - start === from.length ? from : from.subarray(start, end));
    };
    for (const { start, end, bytes } of kept) {
      add(text, at, start);
      add(bytes, 0, bytes.length);
      at = end;
    }
    add(text, at, text.length);
    listJoined();
    return pieces;
  }
}

/** Returns the nodes that are not inside another node of the list, without duplicates. */
export function outermost(nodes: readonly JsonNode[]): JsonNode[] {
  const kept: JsonNode[] = [];
  for (const node of nodes.toSorted((a, b) => a.start - b.start)) {
    if (node.start >= (kept.at(-1)?.end ?? 0)) kept.push(node);
  }
  return kept;
}

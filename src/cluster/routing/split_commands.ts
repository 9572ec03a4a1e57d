// Merges the replies of a multi-key command that was split across shard groups.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import type { CommandDefinition } from "../../commands/command_definition.ts";

export type Joining = NonNullable<CommandDefinition["mergeReplies"]>;

const CR = 13;
const DOLLAR = 36;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

function integerOf(reply: Uint8Array): number {
  return Number(decoder.decode(reply.subarray(1, reply.indexOf(CR))));
}

/** Splits a RESP3 array of strings and nulls into its encoded elements. */
export function elementsOf(reply: Uint8Array): Uint8Array[] {
  const elements: Uint8Array[] = [];
  let at = reply.indexOf(CR) + 2;
  while (at < reply.length) {
    const lineEnd = reply.indexOf(CR, at);
    const length = reply[at] === DOLLAR
      ? Number(decoder.decode(reply.subarray(at + 1, lineEnd)))
      : -1;
    const end = lineEnd + 2 + (length < 0 ? 0 : length + 2);
    elements.push(reply.subarray(at, end));
    at = end;
  }
  return elements;
}

/** Collects the replies of the parts, each with the positions of its keys. */
export class JoinedReply {
  readonly #joining: Joining;
  readonly #values: Uint8Array[];
  #sum = 0;

  constructor(joining: Joining, keyCount: number) {
    this.#joining = joining;
    this.#values = new Array(joining === "concatenate" ? keyCount : 0);
  }

  add(reply: Uint8Array, keys: readonly number[]): void {
    if (this.#joining === "sum") this.#sum += integerOf(reply);
    else if (this.#joining === "concatenate") {
      for (const [i, element] of elementsOf(reply).entries()) this.#values[keys[i]!] = element;
    }
  }

  get bytes(): Uint8Array {
    if (this.#joining === "ok") return encoder.encode("+OK\r\n");
    if (this.#joining === "sum") return encoder.encode(`:${this.#sum}\r\n`);
    return joinBytes([encoder.encode(`*${this.#values.length}\r\n`), ...this.#values]);
  }
}

// Merges the replies of a multi-key command that was split across shard groups.
import { joinBytes } from "../../bytes/piecewise_bytes.ts";
import { ReplyCursor } from "../../bytes/reply_cursor.ts";
import type { CommandDefinition } from "../../commands/command_definition.ts";

export type MergeRule = NonNullable<CommandDefinition["mergeReplies"]>;

const DOLLAR = 36;
const encoder = new TextEncoder();

/** Splits a RESP3 array of strings and nulls into its encoded elements. */
function elementsOf(reply: Uint8Array): Uint8Array[] {
  const cursor = new ReplyCursor(reply, 1);
  return Array.from({ length: cursor.number() }, () => {
    const start = cursor.at;
    if (cursor.type() === DOLLAR) cursor.skip(cursor.number());
    else cursor.skipLine();
    return reply.subarray(start, cursor.at);
  });
}

/** Collects the replies of the parts, each with the positions of its keys. */
export class MergedReply {
  readonly #mergeRule: MergeRule;
  readonly #values: Uint8Array[];
  #sum = 0;

  constructor(mergeRule: MergeRule, keyCount: number) {
    this.#mergeRule = mergeRule;
    this.#values = new Array(mergeRule === "concatenate" ? keyCount : 0);
  }

  add(reply: Uint8Array, keys: readonly number[]): void {
    if (this.#mergeRule === "sum") this.#sum += new ReplyCursor(reply, 1).number();
    else if (this.#mergeRule === "concatenate") {
      for (const [i, element] of elementsOf(reply).entries()) this.#values[keys[i]!] = element;
    }
  }

  get bytes(): Uint8Array {
    if (this.#mergeRule === "ok") return encoder.encode("+OK\r\n");
    if (this.#mergeRule === "sum") return encoder.encode(`:${this.#sum}\r\n`);
    return joinBytes([encoder.encode(`*${this.#values.length}\r\n`), ...this.#values]);
  }
}

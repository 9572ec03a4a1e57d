// The hits or rows of a query's reply. They are encoded while the query runs, so that a long reply
// holds only its bytes, and needs no encoding time at the end.
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { QueryBudget } from "../../search/query/query_budget.ts";
import { repliesToGlide } from "../connection/glide_clients.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { isResp3 } from "../json/json_access.ts";
import { isBeforeExec } from "./index_access.ts";
import { mapOf, type Tree, treeBytes, writeTree } from "./search_replies.ts";

/**
 * Elements are encoded once they take this much memory. A shorter reply is encoded at the end, and
 * so needs no buffer of its own.
 */
const PENDING_BYTES_MAX = 65_536;
/**
 * If the writer cannot encode elements in advance, each is charged at this many times its size.
 * Such a reply is encoded at the end, and then copied or escaped.
 */
const UNBUFFERED_COPIES = 3;

/** How a client wants its replies. */
export interface ReplyFormat {
  /** Whether the reply has the shape that RediSearch uses in RESP3. */
  readonly isResp3: boolean;
  /** Whether the reply also has what applications read from Valkey's search module. */
  readonly isGlide: boolean;
  /** The client's writer if it is known yet, and its version of RESP. */
  readonly reply: ReplyWriter | null;
  readonly version: number;
}

export function replyFormatOf(c: CommandContext): ReplyFormat {
  const reply = isBeforeExec(c) ? null : c.reply;
  // Valkey has no FT.HYBRID, so GLIDE passes its reply on as it is.
  const isGlide = repliesToGlide(c) && c.command.name !== "ft.hybrid";
  return { isResp3: isResp3(c) && !isGlide, isGlide, reply, version: c.reply.isResp3 ? 3 : 2 };
}

export class ResultList {
  /** The number of elements. */
  length = 0;
  /** The memory that the elements take. */
  bytes = 0;
  readonly isResp3: boolean;
  #pending: Tree[] = [];
  #pendingBytes = 0;
  #encoded: ReplyWriter | null = null;

  constructor(readonly format: ReplyFormat, readonly budget: QueryBudget) {
    this.isResp3 = format.isResp3;
  }

  add(element: Tree): void {
    const { reply, version } = this.format, canEncode = reply?.createBuffered !== undefined;
    const bytes = treeBytes(element) * (canEncode ? 1 : UNBUFFERED_COPIES);
    this.#resize(this.bytes + bytes);
    this.#pending.push(element);
    this.length++;
    if ((this.#pendingBytes += bytes) <= PENDING_BYTES_MAX || !canEncode) return;
    const encoded = this.#encoded ??= reply!.createBuffered!();
    encoded.useVersion(version);
    this.#writePending(encoded);
    this.#resize(encoded.out.segmentBytes + encoded.out.position);
  }

  /** Writes the elements without a header. It can be called only once. */
  writeTo(reply: ReplyWriter): void {
    if (this.#encoded !== null) reply.out.append(this.#encoded.out.takeSegments());
    this.#writePending(reply);
    this.discard();
  }

  /** Returns the buffers to their pool. */
  discard(): void {
    const out = this.#encoded?.out;
    out?.discard();
    out?.pool.release(out.chunk);
    this.#encoded = null;
    this.#pending = [];
  }

  /**
   * Returns the reply of FT.SEARCH or FT.AGGREGATE. With `cursorId`, it is one page of a cursor.
   */
  finish(total: number, cursorId?: number): Finish {
    return (reply) => {
      if (cursorId !== undefined) reply.array(2);
      if (this.isResp3) {
        const fields = { attributes: [], format: "STRING", results: this, total_results: total };
        writeTree(reply, mapOf({ ...fields, warning: [] }), true);
      } else {
        reply.array(1 + this.length);
        reply.integer(total);
        this.writeTo(reply);
      }
      if (cursorId !== undefined) reply.integer(cursorId);
    };
  }

  #writePending(reply: ReplyWriter): void {
    for (const element of this.#pending) writeTree(reply, element, this.isResp3);
    this.#pending = [];
    this.#pendingBytes = 0;
  }

  #resize(bytes: number): void {
    this.budget.charge(bytes - this.bytes);
    this.bytes = bytes;
  }
}

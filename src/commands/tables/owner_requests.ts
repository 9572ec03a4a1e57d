// Asks the primaries of keys in a cluster. A request follows a slot that moves and a failover, so it must be
// safe to repeat.
import { pooledBytes } from "../../bytes/pooled_arrays.ts";
import type { ReplyCursor } from "../../bytes/reply_cursor.ts";
import { TableError } from "../../table_format/table_error.ts";
import { defaultLevel } from "../cluster/consistency_choice.ts";
import type { CommandContext } from "../context/context.ts";
import type { RowPart } from "../rows/row_output.ts";

const DOLLAR = 36;
const encoder = new TextEncoder();

/** Returns ASCII texts as a command's arguments. */
export function argumentsOf(...texts: readonly string[]): Uint8Array[] {
  return texts.map((text) => {
    const bytes = pooledBytes(text.length);
    encoder.encodeInto(text, bytes);
    return bytes;
  });
}

/**
 * Sends each owner of `slots` the command for the indexes of its own, at the client's consistency level, and
 * returns the replies. Rejects with a `TableError`.
 */
export async function askOwners(
  { services: { shardGroups, config }, session }: Pick<CommandContext, "services" | "session">,
  slots: readonly number[],
  argumentsFor: (indexes: readonly number[]) => Uint8Array[],
): Promise<RowPart[]> {
  const parts: RowPart[] = [];
  const owners = shardGroups!.ownersAt(
    session,
    session.consistency?.running ?? defaultLevel(config),
  );
  const failure = await owners.read(
    slots,
    argumentsFor,
    (reply, indexes) => parts.push({ reply, indexes }),
  );
  if (failure !== null) throw TableError.of(failure);
  return parts;
}

/** Reads a string of a reply, or nil. */
export function nextString(cursor: ReplyCursor): Uint8Array | null {
  if (cursor.type() !== DOLLAR) {
    cursor.skipLine();
    return null;
  }
  const length = cursor.number();
  const start = cursor.skip(length);
  return cursor.bytes.subarray(start, start + length);
}

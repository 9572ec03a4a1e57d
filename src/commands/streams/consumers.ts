// Consumers of a group, which are made where they are first named.
import { type Consumer, type Group } from "../../store/store.ts";
import type { CommandContext } from "../context/context.ts";

/**
 * The consumer that argument `index` names, of a group of the stream that was found for a change; it was seen just now. Null: there is
 * no memory for a new one, return without reply.
 */
export function findOrAddConsumer(
  c: CommandContext,
  keyIndex: number,
  group: Group,
  index: number,
): Consumer | null {
  const { stream: access, nowMs } = c, { stream } = access, { groups } = stream;
  const found = groups.findConsumer(group.number, c.bytes, c.argStart(index), c.argEnd(index));
  if (found !== null) {
    groups.noteSeen(nowMs);
    access.noteConsumer(group, { ...found, seenAtMs: nowMs });
    return found;
  }
  return addConsumer(c, keyIndex, group, index);
}

/** The same of one that is not there. */
export function addConsumer(
  c: CommandContext,
  keyIndex: number,
  group: Group,
  index: number,
): Consumer | null {
  const { stream: access, nowMs } = c, { stream } = access, name = c.argBytes(index).slice();
  const made: Consumer = { number: stream.takeNumber(), name, seenAtMs: nowMs };
  if (!stream.groups.putConsumer(group.number, made)) {
    access.wantMemory(name.length);
    return null;
  }
  access.noteConsumer(group, made);
  c.notify("xgroup-createconsumer", keyIndex);
  return made;
}

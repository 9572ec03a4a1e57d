// Consumers of a group, which are created by the first command that names them.
import { type Consumer, DELIVERIES_MAX, type Group, NEVER_ACTIVE } from "../../store/store.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "../context/context.ts";
import { copyArgument } from "./stream_arguments.ts";

/**
 * Returns the consumer that argument `index` names, creating it if necessary, and marks it as seen
 * and optionally as active. The stream must be open for writing. Returns null, having requested a
 * retry, if there is no memory for a new consumer.
 */
export function findOrAddConsumer(
  c: CommandContext,
  keyIndex: number,
  group: Group,
  index: number,
  isActive: boolean,
): Consumer | null {
  const { stream: access, nowMs } = c, { groups } = access.stream;
  const found = groups.findConsumer(group.number, c.bytes, c.argStart(index), c.argEnd(index));
  if (found === null) return addConsumer(c, keyIndex, group, index, isActive);
  const activeAtMs = isActive ? nowMs : found.activeAtMs;
  const seen = { number: found.number, name: found.name, seenAtMs: nowMs, activeAtMs };
  groups.setTimes(seen);
  access.noteConsumer(group, seen);
  return seen;
}

/** Creates the consumer, which must not exist. Returns null if memory is short. */
export function addConsumer(
  c: CommandContext,
  keyIndex: number,
  group: Group,
  index: number,
  isActive = false,
): Consumer | null {
  const { stream: access, nowMs } = c, { stream } = access, name = copyArgument(c, index);
  const activeAtMs = isActive ? nowMs : NEVER_ACTIVE;
  const created: Consumer = { number: stream.nextNumber, name, seenAtMs: nowMs, activeAtMs };
  if (!stream.groups.putConsumer(group.number, created)) {
    access.requestMemory(name.length);
    return null;
  }
  stream.takeNumber();
  access.noteConsumer(group, created);
  c.notify("xgroup-createconsumer", keyIndex);
  return created;
}

export function replyDeliveries(reply: ReplyWriter, deliveries: number): void {
  if (deliveries >= DELIVERIES_MAX) reply.bigInteger(2n ** 63n - 1n);
  else reply.integer(deliveries);
}

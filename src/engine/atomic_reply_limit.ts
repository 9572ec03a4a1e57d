// Decides whether a read of many keys, such as a long MGET, may buffer its whole reply and so be
// atomic. A longer reply is streamed in groups of keys.
import type { Command } from "../commands/command.ts";
import type { CommandContext } from "../commands/context/context.ts";
import { PLAIN_BYTES_PER_COMMAND, SENT_VALUE_BYTES } from "../limits.ts";
import { TYPE_STRING } from "../store/store.ts";

/** Once a reply takes this much, its values are measured, so that no long reply is built in vain. */
const UNMEASURED_BYTES_MAX = 4_194_304;
/** A worker's commands wait once two clients have long unread replies; see `output_budget.ts`. */
const REPLIES_PER_WORKER = 2;

export class AtomicReplyLimit {
  readonly #context: CommandContext;
  #bytesMax: number = 0;
  /** The size of the client's earlier replies in the buffer. */
  #bytesBefore: number = 0;
  #isMeasured: boolean = false;

  constructor(context: CommandContext) {
    this.#context = context;
  }

  /** Call before each attempt to read the keys. */
  begin(): void {
    this.#isMeasured = false;
    this.#bytesBefore = this.#context.reply.out.segmentBytes;
    this.#bytesMax = replyBytesMax(this.#context);
  }

  /** Whether the reply for the keys up to argument `last` is too long. The data may be torn. */
  isExceeded(command: Command, last: number): boolean {
    const { reply: { out }, diskValues } = this.#context;
    const bytes = out.segmentBytes - this.#bytesBefore;
    if (bytes > this.#bytesMax) return true;
    if (this.#isMeasured || command.definition.group !== "string") return false;
    if (bytes <= UNMEASURED_BYTES_MAX && !diskValues.isRequested) return false;
    this.#isMeasured = true;
    return this.#areValuesTooLong(command, last);
  }

  #areValuesTooLong({ firstKey, keyStep }: Command, last: number): boolean {
    const c = this.#context;
    let replyBytes = 0;
    let diskBytes = 0;
    for (let key = firstKey; key <= last; key += keyStep) {
      if (c.peek(key) === 0 || c.type !== TYPE_STRING) continue;
      replyBytes += c.isSentInPlace ? SENT_VALUE_BYTES : c.valueBytes;
      if (c.isOnDisk) diskBytes += c.valueBytes;
    }
    // The copies of values on disk are held in addition to the reply.
    return replyBytes + diskBytes > this.#bytesMax || diskBytes > PLAIN_BYTES_PER_COMMAND;
  }
}

function replyBytesMax({ reply, session, services, runners }: CommandContext): number {
  const { settings, config } = services;
  // A client whose replies cannot be paused gains nothing from groups.
  if (reply.out.fullBytes === Infinity) return settings.clientOutputBytesMax;
  return Math.min(
    settings.atomicReplyBytesMax,
    runners.replyMemory.spareBytesFor(REPLIES_PER_WORKER * config.workerCount),
    // A message disconnects a subscriber whose unread output is above its limit.
    session.subscriptions === null ? Infinity : settings.subscriberOutputBytesMax / 2,
  );
}

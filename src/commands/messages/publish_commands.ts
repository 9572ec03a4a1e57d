// PUBLISH, SPUBLISH and the PUBSUB introspection commands.
import { globMatches, PATTERN_BYTES_MAX } from "../../bytes/glob.ts";
import { CHANNEL, PATTERN, SHARD_CHANNEL } from "../../pubsub/messages.ts";
import { MESSAGES_FULL, SYNTAX, wrongSubcommand } from "../../protocol/error_replies.ts";
import { type CommandRow, defineCommands, nameRange, shardChannels } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import { NameList } from "../../keyspace/name_list.ts";
import { replyNames } from "../keys/scan.ts";

type ChannelKind = typeof CHANNEL | typeof SHARD_CHANNEL;

/** PUBLISH channel message, SPUBLISH channel message */
function publish(kind: ChannelKind): (c: CommandContext) => void {
  return (c) => {
    const { services: { messages, config, relay }, batch } = c;
    const start = c.argStart(1), end = c.argEnd(1);
    // A channel name this long cannot have subscribers.
    if (end - start > config.keyBytesMax) return c.reply.integer(0);
    if (c.isInTransaction && messages.isFull) return c.reply.error(MESSAGES_FULL);
    const dataStart = c.argStart(2), dataEnd = c.argEnd(2);
    const count = messages.publish(kind, c.bytes, batch.view, start, end, dataStart, dataEnd);
    const relayed = relay === null ? null : relay.publish(kind, c.argBytes(1), c.argBytes(2));
    // Backpressure: if the message queue or the cluster relay is full, the reply waits for it to
    // drain.
    if (c.isInTransaction || !messages.isFull && relayed === null) return c.reply.integer(count);
    const sent = [messages.isFull ? messages.sent() : null, relayed];
    c.park(Promise.all(sent).then(() => (reply) => reply.integer(count)));
  };
}

/** Reused, because creating a list takes a third of the time of a short reply. */
let listed: NameList | null = null;

/** PUBSUB CHANNELS [pattern], PUBSUB SHARDCHANNELS [pattern] */
function channels(kind: ChannelKind): (c: CommandContext) => void {
  return (c) => {
    if (c.argCount > 3) return c.reply.error(wrongSubcommand("PUBSUB", c.argText(1)));
    const pattern = c.argCount === 3 ? c.argBytes(2) : null;
    if (pattern !== null && pattern.length > PATTERN_BYTES_MAX) return c.reply.error(SYNTAX);
    const all = listed ??= new NameList(c.store);
    try {
      c.services.messages.forEachChannel(
        kind,
        (from, start, bytes) => all.push(from, start, bytes),
      );
      // A match may be slow, so it is not done while the table is locked.
      replyNames(c.reply, pattern === null ? all : matching(c, all, pattern));
    } finally {
      all.clear();
    }
  };
}

function matching(c: CommandContext, names: NameList, pattern: Uint8Array): NameList {
  const found = new NameList(c.store);
  for (names.rewind(); names.next();) {
    const { memory, start, end } = names;
    if (globMatches(pattern, memory.u8, false, start, end)) found.push(memory, start, end - start);
  }
  return found;
}

/** PUBSUB NUMSUB [channel [channel ...]], PUBSUB SHARDNUMSUB [channel [channel ...]] */
function subscriberCounts(kind: ChannelKind): (c: CommandContext) => void {
  return (c) => {
    const { reply, batch, services: { messages, config } } = c;
    reply.array((c.argCount - 2) * 2);
    for (let i = 2; i < c.argCount; i++) {
      const start = c.argStart(i), end = c.argEnd(i);
      reply.bulk(c.bytes, start, end);
      const isValidName = end - start <= config.keyBytesMax;
      reply.integer(isValidName ? messages.subscriberCount(kind, batch.view, start, end) : 0);
    }
  };
}

const PUBSUB_SUBCOMMANDS: readonly CommandRow[] = [
  {
    name: "pubsub|channels",
    syntax: "[pattern:pattern]",
    flags: ["pubsub", "loading", "stale"],
    complexity:
      "O(N) where N is the number of active channels, and assuming constant time pattern matching (relatively short channels and patterns)",
    summary: "List the channels that have subscribers",
    run: channels(CHANNEL),
  },
  {
    name: "pubsub|numsub",
    syntax: "[channel...]",
    flags: ["pubsub", "loading", "stale"],
    complexity: "O(N) for the NUMSUB subcommand, where N is the number of requested channels",
    summary: "Return the number of subscribers of channels",
    run: subscriberCounts(CHANNEL),
  },
  {
    name: "pubsub|numpat",
    flags: ["pubsub", "loading", "stale"],
    complexity: "O(1)",
    summary: "Return the number of subscribed patterns",
    run: (c) => c.reply.integer(c.services.messages.nameCount(PATTERN)),
  },
  {
    name: "pubsub|shardchannels",
    syntax: "[pattern:pattern]",
    flags: ["pubsub", "loading", "stale"],
    since: "7.0.0",
    complexity:
      "O(N) where N is the number of active shard channels, and assuming constant time pattern matching (relatively short shard channels).",
    summary: "List the shard channels that have subscribers",
    run: channels(SHARD_CHANNEL),
  },
  {
    name: "pubsub|shardnumsub",
    syntax: "[shardchannel...]",
    flags: ["pubsub", "loading", "stale"],
    since: "7.0.0",
    complexity:
      "O(N) for the SHARDNUMSUB subcommand, where N is the number of requested shard channels",
    summary: "Return the number of subscribers of shard channels",
    run: subscriberCounts(SHARD_CHANNEL),
  },
];

export const PUBLISH_COMMANDS = defineCommands("pubsub", [
  {
    name: "publish",
    syntax: "channel message",
    channels: nameRange(1),
    flags: ["pubsub", "loading", "stale", "fast", "paused_as_write"],
    complexity:
      "O(N+M) where N is the number of clients subscribed to the receiving channel and M is the total number of subscribed patterns (by any client).",
    summary: "Publish a message to a channel",
    run: publish(CHANNEL),
  },
  {
    name: "spublish",
    syntax: "shardchannel message",
    keys: [shardChannels(1, 1)],
    channels: nameRange(1),
    flags: ["pubsub", "loading", "stale", "fast", "paused_as_write"],
    since: "7.0.0",
    complexity: "O(N) where N is the number of clients subscribed to the receiving shard channel.",
    summary: "Publish a message to a shard channel",
    run: publish(SHARD_CHANNEL),
  },
  {
    name: "pubsub",
    since: "2.8.0",
    complexity: "Depends on subcommand.",
    summary: "Pub/Sub introspection commands",
    subcommands: PUBSUB_SUBCOMMANDS,
  },
]);

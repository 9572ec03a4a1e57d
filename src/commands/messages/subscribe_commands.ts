// SUBSCRIBE, UNSUBSCRIBE and their pattern and shard variants. Each name gets its own reply, with
// the client's subscription count. CLIENT REPLY OFF does not suppress these replies, because they
// are push messages.
import { CHANNEL, type NameKind, PATTERN, SHARD_CHANNEL } from "../../pubsub/messages.ts";
import { CHANNELS_FULL, channelTooLong } from "../../protocol/error_replies.ts";
import { defineCommands, nameRange, shardChannels } from "../define_command.ts";
import type { CommandContext } from "../context/context.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import { REPLY_OFF } from "../../session.ts";

/** The message types of the replies, indexed by NameKind. */
const SUBSCRIBE_TYPES: readonly string[] = ["subscribe", "ssubscribe", "psubscribe"];
const UNSUBSCRIBE_TYPES: readonly string[] = ["unsubscribe", "sunsubscribe", "punsubscribe"];

/** SUBSCRIBE channel [channel ...], SSUBSCRIBE, PSUBSCRIBE pattern [pattern ...] */
function subscribe(kind: NameKind): (c: CommandContext) => void {
  return (c) => {
    const { services: { messages, config: { keyBytesMax } }, session } = c, reply = pushWriter(c);
    // JSON clients get one reply per command, so wrap the replies in an array.
    if (session.speaksJson) reply.array(c.argCount - 1);
    for (let i = 1; i < c.argCount; i++) {
      const name = c.argBytes(i);
      if (name.length > keyBytesMax) reply.error(channelTooLong(name.length, keyBytesMax));
      else if (!messages.subscribe(session, kind, name, c.isText)) reply.error(CHANNELS_FULL);
      else confirm(c, SUBSCRIBE_TYPES[kind], kind, name);
    }
  };
}

/** UNSUBSCRIBE [channel ...], SUNSUBSCRIBE, PUNSUBSCRIBE [pattern ...]. No arguments means all. */
function unsubscribe(kind: NameKind): (c: CommandContext) => void {
  return (c) => {
    const { services: { messages }, session } = c, reply = pushWriter(c);
    const names: (Uint8Array | null)[] = c.argCount === 1 ? messages.namesOf(session, kind) : [];
    for (let i = 1; i < c.argCount; i++) names.push(c.argBytes(i));
    if (names.length === 0) names.push(null);
    if (session.speaksJson) reply.array(names.length);
    for (const name of names) {
      if (name !== null) messages.unsubscribe(session, kind, name);
      confirm(c, UNSUBSCRIBE_TYPES[kind], kind, name);
    }
  };
}

/** Writes one confirmation. As in Redis, shard channels are counted separately. */
function confirm(
  c: CommandContext,
  word: string,
  kind: NameKind,
  name: Uint8Array | null,
): void {
  const reply = pushWriter(c), subscribed = c.session.subscriptions;
  reply.push(3);
  reply.bulkText(word);
  if (name === null) reply.nil();
  else reply.bulk(name, 0, name.length);
  if (subscribed === null) reply.integer(0);
  else if (kind === SHARD_CHANNEL) reply.integer(subscribed.shardChannelCount);
  else reply.integer(subscribed.channelCount + subscribed.patternCount);
}

function pushWriter(c: CommandContext): ReplyWriter {
  return c.session.replyMode === REPLY_OFF && !c.isInTransaction && !c.isText
    ? c.loudReply
    : c.reply;
}

export const SUBSCRIBE_COMMANDS = defineCommands("pubsub", [
  {
    name: "subscribe",
    syntax: "channel...",
    channels: nameRange(1, -1),
    flags: ["pubsub", "noscript", "loading", "stale", "while_subscribed"],
    listedOnlyFlags: ["denyoom"],
    complexity: "O(N) where N is the number of channels to subscribe to.",
    summary: "Subscribe to channels",
    run: subscribe(CHANNEL),
  },
  {
    name: "unsubscribe",
    syntax: "[channel...]",
    flags: ["pubsub", "noscript", "loading", "stale", "while_subscribed"],
    complexity: "O(N) where N is the number of clients already subscribed to a channel.",
    summary: "Unsubscribe from channels",
    run: unsubscribe(CHANNEL),
  },
  {
    name: "psubscribe",
    syntax: "pattern(pattern:pattern)...",
    channelPatterns: nameRange(1, -1),
    flags: ["pubsub", "noscript", "loading", "stale", "while_subscribed"],
    listedOnlyFlags: ["denyoom"],
    complexity: "O(N) where N is the number of patterns the client is already subscribed to.",
    summary: "Subscribe to channel patterns",
    run: subscribe(PATTERN),
  },
  {
    name: "punsubscribe",
    syntax: "[pattern:pattern...]",
    flags: ["pubsub", "noscript", "loading", "stale", "while_subscribed"],
    complexity:
      "O(N+M) where N is the number of patterns the client is already subscribed and M is the number of total patterns subscribed in the system (by any client).",
    summary: "Unsubscribe from channel patterns",
    run: unsubscribe(PATTERN),
  },
  {
    name: "ssubscribe",
    syntax: "shardchannel...",
    keys: [shardChannels(1, -1)],
    channels: nameRange(1, -1),
    flags: ["pubsub", "noscript", "loading", "stale", "while_subscribed", "no_forward"],
    listedOnlyFlags: ["denyoom"],
    since: "7.0.0",
    complexity: "O(N) where N is the number of shard channels to subscribe to.",
    summary: "Subscribe to shard channels",
    run: subscribe(SHARD_CHANNEL),
  },
  {
    name: "sunsubscribe",
    syntax: "[shardchannel...]",
    keys: [shardChannels(1, -1)],
    flags: ["pubsub", "noscript", "loading", "stale", "while_subscribed", "no_forward", "any_slot"],
    since: "7.0.0",
    complexity: "O(N) where N is the number of clients already subscribed to a shard channel.",
    summary: "Unsubscribe from shard channels",
    run: unsubscribe(SHARD_CHANNEL),
  },
]);

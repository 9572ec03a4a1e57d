// The schemas of the JSON requests and responses, with their descriptions for the OpenAPI document.
import { z } from "@hono/zod-openapi";

export const UnicodeText = z.string().refine(
  (value) => value.isWellFormed(),
  "is not valid Unicode",
);

/** Bytes: a string as UTF-8, or any bytes as base64. */
export const Bytes = z.union([
  UnicodeText,
  z.object({ base64: z.base64() }).strict(),
], "must be a valid Unicode string, or an object with base64").openapi("Bytes", {
  description: "A string is encoded as UTF-8. Use an object with base64 for binary data.",
  example: "model:7",
});
export type Bytes = z.infer<typeof Bytes>;

export const CommandArgument = z.union(
  [Bytes, z.number()],
  "must be a valid Unicode string, a number, or an object with base64",
).openapi({
  description: "A number is passed as it is written, and an integer as its digits.",
});

export const CommandWords = z.array(CommandArgument).min(1).openapi("Command", {
  description: "Name and arguments.",
  example: ["SET", "model:7", "ready", "EX", 60],
});

export const CommandBody = z.union([CommandWords, z.array(CommandWords).min(1)]).openapi(
  "Commands",
  { description: "One command, or a list of commands that run in order." },
);

export const KeysBody = z.object({ keys: z.array(Bytes).min(1) }).strict().openapi("Keys");

export const Entry = z.object({
  key: Bytes,
  value: Bytes,
  ttl: z.int().positive().optional().describe("TTL in seconds"),
  pttl: z.int().positive().optional().describe("TTL in milliseconds"),
}).strict().refine(
  (entry) => entry.ttl === undefined || entry.pttl === undefined,
  "ttl and pttl are mutually exclusive",
).openapi("Entry");

export const EntriesBody = z.object({ entries: z.array(Entry).min(1) }).strict().openapi("Entries");

/** The subscriptions of a WebSocket client. */
export const ChannelNames = z.object({
  channels: z.array(Bytes).optional(),
  patterns: z.array(Bytes).optional(),
}).strict();
export type ChannelNames = z.infer<typeof ChannelNames>;

/** A message of a client of /ws. */
export const SocketRequest = z.union([
  z.object({
    id: z.union([z.string(), z.number(), z.null()]).optional(),
    command: CommandWords,
    typed: z.boolean().optional().describe("Keeps the RESP3 types that JSON lacks"),
  }).strict(),
  z.object({ subscribe: z.literal("stats") }).strict(),
  z.object({
    subscribe: z.literal("dashboard"),
    after: z.number().optional().describe("Unix time in ms of the last sample that the client has"),
    dayFrom: z.number().optional()
      .describe("Also sends a sample per minute of the last day, from this Unix time in ms on"),
  }).strict(),
  z.object({ unsubscribe: z.enum(["stats", "dashboard"]) }).strict(),
  z.object({ subscribe: ChannelNames }).strict(),
  z.object({ unsubscribe: ChannelNames }).strict(),
]).openapi("SocketRequest");

export const Problem = z.object({
  type: z.string(),
  title: z.string(),
  status: z.int(),
  detail: z.string(),
}).openapi("Problem", {
  description: "RFC 9457",
  example: {
    type: "urn:mayfly:problem:key-not-found",
    title: "Key not found",
    status: 404,
    detail: "the key does not exist",
  },
});

export const Reply = z.any().openapi("Reply", {
  description:
    "A string; an object with base64 where the bytes are not UTF-8; a number, or its digits as a string beyond " +
    "2^53; null; or an array or object of such. A nested error is an object with only the member error. A member " +
    "name that starts with base64: is encoded, because it is not UTF-8 or would be ambiguous.",
});

export const CommandResult = z.union([
  z.object({ result: Reply }),
  z.object({ error: z.string() }),
]).openapi("CommandResult");
export const ValuesResult = z.object({ values: z.array(Bytes.nullable()) }).openapi("Values");
export const StoredResult = z.object({ stored: z.int() }).openapi("Stored");
export const DeletedResult = z.object({ deleted: z.int() }).openapi("Deleted");
export const KeysResult = z.object({ cursor: z.string(), keys: z.array(Bytes) }).openapi("KeyPage");
export const SimplePut = z.object({
  key: z.string().min(1),
  value: z.string(),
  ttl: z.number().positive().optional().describe("TTL in seconds"),
}).openapi("Put", { example: { key: "a", value: "1" } });
export const SimpleResult = z.object({
  status: z.enum(["OK", "ERROR"]),
  message: z.string().optional(),
  key: z.string().optional(),
  value: z.string().optional(),
}).openapi("PutOrGetResult");
export const Health = z.object({ status: z.string() }).openapi("Health");
export const Stats = z.record(z.string(), z.any()).openapi("Stats");

/** Converts a validated value to an argument for the command runner. */
export function argumentOf(value: z.infer<typeof CommandArgument>): string | Uint8Array {
  if (typeof value === "string") return value;
  return typeof value === "number" ? String(value) : Uint8Array.fromBase64(value.base64);
}

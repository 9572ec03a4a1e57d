// The parts of a WebSocket message: its ID, its command and its channels.
import { CHANNEL, type NameKind, PATTERN } from "../../../pubsub/messages.ts";
import { wordsOf } from "../json/command_body.ts";
import { WrittenNumber } from "../json/exact_json.ts";
import { argumentOf, type Bytes, ChannelNames, SocketRequest } from "../json/json_schemas.ts";
import { firstIssue, issueText } from "../json/json_validation.ts";

/**
 * Returns the first thing that is wrong with a message, or null. Long lists are not passed to the
 * schema.
 */
export function requestIssue(message: unknown, hasValidCommand: boolean): string | null {
  if (typeof message !== "object" || message === null || Array.isArray(message)) {
    return "the message must be an object";
  }
  const abridged: Record<string, unknown> = { ...message };
  if (hasValidCommand) abridged.command = [""];
  for (const name of ["subscribe", "unsubscribe"]) {
    if (typeof abridged[name] !== "object") continue;
    const steps = firstIssue(ChannelNames, abridged[name]);
    let step = steps.next();
    while (!step.done) step = steps.next();
    if (step.value !== null) return `${name}: ${step.value}`;
    abridged[name] = {};
  }
  const { error } = SocketRequest.safeParse(abridged);
  return error === undefined ? null : issueText(error);
}

export function namesIn({ channels = [], patterns = [] }: ChannelNames): [NameKind, Uint8Array][] {
  const bytesOf = (name: Bytes): Uint8Array => {
    const value = argumentOf(name);
    return typeof value === "string" ? new TextEncoder().encode(value) : value;
  };
  return [
    ...channels.map((name): [NameKind, Uint8Array] => [CHANNEL, bytesOf(name)]),
    ...patterns.map((name): [NameKind, Uint8Array] => [PATTERN, bytesOf(name)]),
  ];
}

/** Returns a message's command, an error message, or null if it has no command. */
export function commandOf(message: unknown): (string | Uint8Array)[] | string | null {
  const { command } = (message ?? {}) as { command?: unknown };
  return Array.isArray(command) && command.length > 0 ? wordsOf(command) : null;
}

/**
 * Returns the start of the reply's JSON, including the message's ID. If a double cannot represent
 * the ID, also sets the ID in `message` to null.
 */
export function takePrefix(message: unknown): string {
  if (typeof message !== "object" || message === null || !("id" in message)) return "{";
  const { id } = message;
  if (id instanceof WrittenNumber) {
    message.id = null;
    return `{"id":${id.text},`;
  }
  const isId = typeof id === "string" || typeof id === "number" || id === null;
  return isId ? `{"id":${JSON.stringify(id)},` : "{";
}

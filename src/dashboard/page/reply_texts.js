// Parses the console's JSON replies, and formats them as redis-cli does.
import { formattedJson, isBinary, nameOfMember, quotedBytes } from "./value_texts.js";

/** A JSON string, and the colon that makes it a member's name. */
const JSON_STRING = /"([^"\\]*(?:\\.[^"\\]*)*)"(:?)/g;
/** JSON replies do not distinguish a status or a report from a string. */
const STATUSES = new Set(["OK", "PONG", "QUEUED", "RESET"]);
/** The commands whose string is a user's data, and so is neither. */
const DATA_COMMANDS = new Set(
  `get getdel getex getset getrange substr hget hrandfield lindex lpop rpop lmove blmove rpoplpush
  brpoplpush spop srandmember zrandmember randomkey echo dump hmatrix`.split(/\s+/),
);

/**
 * Parses a WebSocket message. A map in its `result` becomes a Map, with its entries in the server's
 * order, and a nested error an Error.
 */
export function parseMessage(text) {
  const message = JSON.parse(text);
  if (typeof message.result !== "object" || message.result === null) return message;
  // An object would put numeric names first, so each name gets a prefix.
  const marked = text.replace(JSON_STRING, (all, name, colon) => colon ? `".${name}":` : all);
  return { ...message, result: replyOf(JSON.parse(marked)[".result"], false) };
}

function replyOf(value, isNested) {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((each) => replyOf(each, true));
  const members = Object.entries(value).map(([name, each]) => [name.slice(1), each]);
  const [onlyName, onlyValue] = members.length === 1 ? members[0] : [];
  if (onlyName === "base64") return { base64: onlyValue };
  if (onlyName === "error" && isNested) return new Error(onlyValue);
  return new Map(members.map(([name, each]) => [nameOfMember(name), replyOf(each, true)]));
}

/** Formats the result of the named command. `queuedNames` are the commands that an EXEC has run. */
export function resultText(name, result, queuedNames = []) {
  if (name === "exec" && result?.length > 0) {
    return numbered(result.map((each, i) => [") ", resultText(queuedNames[i], each)]));
  }
  if (typeof result !== "string" || DATA_COMMANDS.has(name)) return replyText(result);
  if (STATUSES.has(result)) return result;
  if (name === "stats") return formattedJson(result) ?? result;
  // Reports such as INFO are easier to read without escapes.
  const isReport = !isBinary(result) && /\n./s.test(result);
  return isReport ? result.replaceAll("\r\n", "\n").trimEnd() : replyText(result);
}

/** Formats a value of `parseMessage()`. */
export function replyText(reply) {
  if (reply === null) return "(nil)";
  if (reply instanceof Error) return `(error) ${reply.message}`;
  if (typeof reply === "boolean") return `(${reply})`;
  if (typeof reply === "number") {
    return `(${Number.isInteger(reply) ? "integer" : "double"}) ${reply}`;
  }
  if (Array.isArray(reply)) {
    return numbered(reply.map((each) => [") ", replyText(each)])) || "(empty array)";
  }
  if (!(reply instanceof Map)) return quotedBytes(reply);
  const entries = [...reply].map(([name, each]) => [`# ${quotedBytes(name)} => `, replyText(each)]);
  return numbered(entries) || "(empty map)";
}

/** Takes `[label, text]` for each item. */
function numbered(items) {
  const width = String(items.length).length;
  return items.map(([label, text], i) => {
    const prefix = String(i + 1).padStart(width) + label;
    return prefix + text.replaceAll("\n", `\n${" ".repeat(prefix.length)}`);
  }).join("\n");
}

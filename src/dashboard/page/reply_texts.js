// Parses the console's JSON replies, and formats them as redis-cli does.
import { formattedJson, nameOfMember, quotedBytes } from "./value_texts.js";

/** A JSON string, and the colon that makes it a member's name. */
const JSON_STRING = /"([^"\\]*(?:\\.[^"\\]*)*)"(:?)/g;
/** What redis-cli prints before the text of a `TypedValue`. */
const TYPE_LABELS = { "+": "", "=": "", ":": "(integer) ", ",": "(double) ", "(": "(bignum) " };
/** The commands whose lines are a report. Only RESP3 clients get these as verbatim strings. */
const REPORT_COMMANDS = new Set(["info", "client"]);

/** A reply of a type that JSON lacks. */
class TypedValue {
  /** `resp` is the RESP3 type byte, followed by the text. */
  constructor(resp) {
    this.type = resp[0];
    this.text = resp.slice(1);
  }
}

export function isQueued(result) {
  return result instanceof TypedValue && result.text === "QUEUED";
}

/**
 * Parses the reply to a typed request. A map in its `result` becomes a Map, with its entries in the server's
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
  if (onlyName === "resp") return new TypedValue(onlyValue);
  if (onlyName === "error" && isNested) return new Error(onlyValue);
  return new Map(members.map(([name, each]) => [nameOfMember(name), replyOf(each, true)]));
}

/** Formats the result of the named command. `queuedNames` are the commands that an EXEC has run. */
export function resultText(name, result, queuedNames = []) {
  if (name === "exec" && result?.length > 0) {
    return numbered(result.map((each, i) => [") ", resultText(queuedNames[i], each)]));
  }
  if (typeof result !== "string") return replyText(result);
  if (name === "stats") return formattedJson(result) ?? result;
  return REPORT_COMMANDS.has(name) && result.endsWith("\n") ? linesText(result) : replyText(result);
}

function linesText(text) {
  return text.replaceAll("\r\n", "\n").trimEnd();
}

/** Formats a value of `parseMessage()`. */
export function replyText(reply) {
  if (reply === null) return "(nil)";
  if (reply instanceof Error) return `(error) ${reply.message}`;
  if (typeof reply === "boolean") return `(${reply})`;
  if (typeof reply === "number") return `(integer) ${reply}`;
  if (reply instanceof TypedValue) return TYPE_LABELS[reply.type] + linesText(reply.text);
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

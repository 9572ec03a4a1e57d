// Converts a request's body to the text in its recording.
//
// JSON loses its spacing and its credentials, and a multipart form becomes a JSON object. Binary
// data becomes its digest, because a request is only compared and never sent again.
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { isBlank, skipBlanks, skipString } from "../../bytes/json_skipping.ts";
import { runNow } from "../../runtime/pacing.ts";
import { findParts } from "../content/form_parts.ts";
import { elementsOf, membersOf, parseJson, type Span, wholeSpan } from "../messages/json_spans.ts";
import { type Credentials, fieldRole } from "./credentials.ts";
import { textOf } from "./recording_file.ts";

export const BOUNDARY = /;\s*boundary=(?:"([^"]+)"|([^;\s]+))/i;
/** JSON is not split beyond these limits. Anthropic's batches have up to 100,000 requests. */
export const ITEMS_MAX = 2 ** 17, DEPTH_MAX = 32;

const QUOTE = 34, SPACE = 32, BACKSLASH = 92;
const PUNCTUATION: readonly number[] = [...Buffer.from('{}[],:"')];
const PLAIN_PART = /^content-disposition: *form-data; *name="?[^";\r]*"?$/i;
const STRING_MEMBER = /"([\w-]{1,64})"\s*:\s*"([^"]*)/g;

/** `type` is the request's Content-Type. */
export function requestText(body: Uint8Array, type: string, credentials: Credentials): string {
  const bytes = Buffer.from(body.buffer, body.byteOffset, body.length);
  const boundary = BOUNDARY.exec(type);
  const form = boundary && formAsJson(bytes, boundary[1] ?? boundary[2], credentials);
  if (form !== null) return jsonText(Buffer.from(form), credentials) ?? digestOf(bytes);
  const text = textOf(bytes);
  if (text === null) return digestOf(bytes);
  const isQuery = /x-www-form-urlencoded/i.test(type) && !looksLikeJson(text);
  if (isQuery) return credentials.stripQuery(text);
  return jsonText(bytes, credentials) ?? plainText(text, credentials);
}

/** Whether a text stands for binary data. */
export function isDigest(text: string): boolean {
  return /^\d+ bytes with SHA-256 [\da-f]{64}$/.test(text);
}

function digestOf(bytes: Uint8Array): string {
  return `${bytes.length} bytes with SHA-256 ${createHash("sha256").update(bytes).digest("hex")}`;
}

export function looksLikeJson(text: string): boolean {
  return /^\s*[{[]/.test(text);
}

/** Removes the credentials from JSON Lines, such as a batch file, and from malformed JSON. */
function plainText(text: string, credentials: Credentials): string {
  if (!looksLikeJson(text)) return text;
  return text.replace(
    /[^\r\n]{8,}/g,
    (line) => jsonText(Buffer.from(line), credentials) ?? withoutNamedSecrets(line),
  );
}

function withoutNamedSecrets(text: string): string {
  return text.replace(
    STRING_MEMBER,
    (member, name: string) => fieldRole(name, false) === "credential" ? `"${name}":"` : member,
  );
}

/** Returns an object with a member for each part of a form, or null if the form is malformed. */
function formAsJson(body: Buffer, boundary: string, credentials: Credentials): string | null {
  const parts = runNow(findParts(body, boundary, ITEMS_MAX - 1)).parts
    .map(({ start, end }) => body.toString("latin1", start, end));
  if (!parts.pop()?.startsWith("--")) return null;
  const members = parts.map((part) => {
    const [head] = part.split("\r\n\r\n", 1), headers = `${Buffer.from(head, "latin1")}`.trim();
    const bytes = Buffer.from(part.slice(head.length + 4), "latin1"), text = textOf(bytes);
    const content = text === null ? digestOf(bytes) : plainText(text, credentials);
    const name = /; *name="?([^";\r]*)/i.exec(headers)?.[1] ?? "";
    const value = PLAIN_PART.test(headers) ? content : { part: headers, content };
    return `${JSON.stringify(name)}:${JSON.stringify(value)}`;
  });
  return `{${members.join(",")}}`;
}

/** Returns null unless the bytes are an object or an array. Numbers keep their text, even `NaN`. */
function jsonText(bytes: Buffer, credentials: Credentials): string | null {
  const container = (span: Span, isInConnection: boolean, depth: number): string | null => {
    if (depth > DEPTH_MAX) return null;
    const elements = elementsOf(bytes, span, ITEMS_MAX)
      ?.map((element) => value(element, isInConnection, depth + 1));
    if (elements) return `[${elements.join(",")}]`;
    const members = membersOf(bytes, span, ITEMS_MAX)?.flatMap((member) => {
      const role = fieldRole(member.name, isInConnection), name = JSON.stringify(member.name);
      if (role === "data") return `${name}:${compact(bytes, member)}`;
      if (role !== "credential") return `${name}:${value(member, role !== "other", depth + 1)}`;
      credentials.add(compact(bytes, member).replace(/"[\w-]+":/g, ""));
      return [];
    });
    return members ? `{${members.join(",")}}` : null;
  };
  const value = (span: Span, isInConnection: boolean, depth: number): string => {
    // A tensor is not split.
    if (!bytes.subarray(span.start, span.end).includes(QUOTE)) return compact(bytes, span);
    if (bytes[span.start] !== QUOTE) {
      return container(span, isInConnection, depth) ?? withoutNamedSecrets(compact(bytes, span));
    }
    const text = compact(bytes, span), isUrl = isInConnection && /^"\w+:\/\/\S+$/.test(text);
    return isUrl ? `"${credentials.stripUrl(text.slice(1, -1))}"` : text;
  };
  return container(wholeSpan(bytes), false, 0);
}

/** Removes spacing and needless escapes, both of which vary with the version of an HTTP library. */
function compact(bytes: Buffer, { start, end }: Span): string {
  const result = Buffer.allocUnsafe(end - start);
  let length = 0;
  for (let at = start; at < end;) {
    if (bytes[at] === QUOTE) {
      const string = bytes.subarray(at, Math.min(skipString(bytes, at, end), end));
      const parsed = string.includes(BACKSLASH) ? parseJson(string) : undefined;
      length += parsed ? result.write(JSON.stringify(parsed), length) : string.copy(result, length);
      at += string.length;
    } else if (isBlank(bytes[at])) {
      at = skipBlanks(bytes, at);
      // Malformed text such as `1 2` must not become valid.
      const isNeeded = !PUNCTUATION.includes(result[length - 1]) &&
        !PUNCTUATION.includes(bytes[at]);
      if (isNeeded) result[length++] = SPACE;
    } else result[length++] = bytes[at++];
  }
  return result.toString("utf8", 0, length);
}

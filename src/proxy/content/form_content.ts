// The content of a `multipart/form-data` request (RFC 7578), which is every byte but its boundary.
//
// Servers differ on preambles, padding, bare line feeds and delimiters inside a line. Only a body
// without those is read.
import { latin1 } from "../../bytes/latin1.ts";
import { utf8Text } from "../../runtime/byte_text.ts";
import type { Work } from "../../runtime/pacing.ts";
import type { RequestContent } from "../apis/request_content.ts";
import type { Span } from "../messages/json_spans.ts";
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import { FIELDS_MAX } from "../resources/proxy_limits.ts";
import { findParts } from "./form_parts.ts";

const CHARSET = '(?:; *charset=(?:[\\w-]+|"[\\w-]+"))?';
const FORM_TYPE = new RegExp(
  `^(multipart/form-data${CHARSET}); *boundary=` +
    `(?:([\\w'+.-]{1,70})|"([\\w'()+,./:=? -]{1,70})(?<! )")(${CHARSET})$`,
  "i",
);
const PART_HEAD = /^\r\n(?:[\w-]+:[^\r\n]*\r\n)+\r\n/;
const DISPOSITION = /(?<=\ncontent-disposition:)[^\r]*/gi;
const FIELD_NAME =
  /^ *form-data; *name=(?:"([^"\\]*)"|([\w.-]+))((?:; *filename\*?=(?:"(?:[^"\\]|\\.)*"|[^";]*))*)$/i;
const CLOSING = /^--(?:\r\n)?$/;
/** The longest headers of a part, and the longest value that is decoded. */
const HEAD_BYTES_MAX = 4096;
const VALUE_BYTES_MAX = 1024;

/** Returns null unless the request is a form that every server would split alike. */
export function* formContent(
  headers: readonly Header[],
  body: Uint8Array,
): Work<RequestContent | null> {
  const type = FORM_TYPE.exec(headerValue(headers, "content-type") ?? "");
  if (type === null) return null;
  const boundary = type[2] ?? type[3];
  const { parts, hasStrayDelimiter } = yield* findParts(body, boundary, FIELDS_MAX + 1);
  if (hasStrayDelimiter || parts.length < 2 || parts[0].start !== 2 + boundary.length) return null;
  const cuts = parts.map(({ start }) => ({ start: start - boundary.length, end: start }));
  const closing = parts.pop()!;
  if (closing.end < body.length || !CLOSING.test(startOf(body, closing))) return null;
  const form = new Map<string, string | null>();
  let hasPlainNames = true;
  for (const part of parts) {
    const head = PART_HEAD.exec(startOf(body, part))?.[0];
    if (head === undefined) return null;
    hasPlainNames &&= addField(form, head, body.subarray(part.start + head.length, part.end));
    yield null;
  }
  return {
    cuts,
    layout: `form ${parts.map(({ start, end }) => end - start)}`,
    headers: headers.map((
      [name, value],
    ) => [name, name === "content-type" ? type[1] + type[4] : value]),
    form: hasPlainNames ? form : undefined,
  };
}

function startOf(body: Uint8Array, { start, end }: Span): string {
  return latin1(body.subarray(start, Math.min(end, start + HEAD_BYTES_MAX)));
}

/** Returns false if the part's name is in doubt. */
function addField(form: Map<string, string | null>, head: string, value: Uint8Array): boolean {
  const dispositions = head.match(DISPOSITION);
  const match = dispositions?.length === 1 ? FIELD_NAME.exec(dispositions[0]) : null;
  if (match === null) return false;
  const [, quoted, bare, fileName] = match;
  const name = quoted ?? bare;
  const isText = fileName === "" && value.length <= VALUE_BYTES_MAX && !form.has(name);
  form.set(name, isText ? utf8Text(value, 0, value.length) : null);
  return true;
}

// The headers that tell requests apart in the cache, but not in a recording. They may select another
// answer, so within one run such requests do not get each other's.
import { createHash } from "node:crypto";
import { CREDENTIALS } from "../../config/proxy_settings.ts";
import type { Header } from "../messages/proxy_headers.ts";
import { type RecordedAnswer, textOf } from "./recording_file.ts";

/** Each name with a digest of its value. */
export type UnmatchedHeaders = readonly Header[];

/** The parts of AWS's signature, which differ in each request. */
const SIGNATURE_HEADER: RegExp = /^x-amz-(?:date|security-token|content-sha256)$/;
/** The members in which two answers of the same content differ. */
const VARYING_MEMBER: RegExp = new RegExp(
  String.raw`"(?:id|created|obfuscation|\w{0,32}(?:_id|Id|_at|[tT]ime|_duration|_ms|Ms|_tokens|` +
    String.raw`[sS]ignature))": ?(?:"[^"]*"|[\d.]+)`,
  "g",
);

export function unmatchedHeaders(headers: readonly Header[]): UnmatchedHeaders {
  return headers
    .filter(([name, value]) => !SIGNATURE_HEADER.test(name) && !value.startsWith("AWS4-"))
    .map((
      [name, value],
    ) => [name, createHash("sha256").update(value).digest("base64").slice(0, 11)]);
}

/** Returns the names of the headers that differ, or that only one request has. */
export function differingNames(a: UnmatchedHeaders, b: UnmatchedHeaders): string[] {
  const [first, second] = [new Map(a), new Map(b)];
  return [...new Map([...a, ...b]).keys()].filter((name) => first.get(name) !== second.get(name));
}

/** Returns how to give each of such requests a recording of its own. */
export function adviceOn(names: readonly string[]): string {
  const recordable: string[] = names.filter((name) => !CREDENTIALS.test(name));
  return recordable.length > 0
    ? `add --proxy-record-header ${recordable.join(",")}`
    : "--proxy-record-header takes no credential, so send each key's name as X-Sample";
}

export function haveSameContent(a: RecordedAnswer, b: RecordedAnswer): boolean {
  const contentOf = ({ body }: RecordedAnswer): string =>
    textOf(body)?.replace(VARYING_MEMBER, "") ?? body.toBase64();
  return a.status === b.status && contentOf(a) === contentOf(b);
}

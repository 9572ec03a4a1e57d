// The content of a request whose bytes vary although its meaning does not: a form with a random
// boundary, gzip data with a time, or tensors with an ID. The upstream always gets the original.
import type { Span } from "../messages/json_spans.ts";
import type { Header } from "../messages/proxy_headers.ts";

export interface RequestContent {
  /** The parts of the body that the key leaves out, in order. */
  readonly cuts: readonly Span[];
  /** ASCII text that names the format, and keeps the rest of the body unambiguous. */
  readonly layout: string;
  /** The request's headers, without the values that depend on the cuts. */
  readonly headers: readonly Header[];
  /** A form's fields, if all have plain names. A file, or a long or repeated field, is null. */
  readonly form?: ReadonlyMap<string, string | null> | undefined;
  /** The ID that the answer has to repeat. */
  readonly requestId?: string;
}

// The choice among the formats in which a request's body is read.
import { LISTED } from "../apis/api_table.ts";
import { fieldsOf, type ParsedBody } from "../apis/request_kind.ts";
import { headerValue } from "../proxy_headers.ts";
import type { RequestPacer } from "../request_pacer.ts";
import type { RoutedRequest } from "../request_router.ts";
import { formContent } from "./form_content.ts";
import { gzipContent } from "./gzip_content.ts";
import { tensorContent } from "./tensor_content.ts";

/** Reads as much of a body as its endpoints need. `keptNames` is `--proxy-keep-in-key`. */
export function parseBody(
  { target, endpoints }: Pick<RoutedRequest, "target" | "endpoints">,
  body: Uint8Array,
  keptNames: readonly string[],
  pacer: RequestPacer,
): ParsedBody | Promise<ParsedBody> {
  const { headers } = target;
  const fields = fieldsOf(body);
  const parsed = { body, fields };
  if (!endpoints.some(({ api }) => api === LISTED || api.isForm)) return parsed;
  if (fields === null && headerValue(headers, "content-encoding") !== undefined) {
    return { body, fields, content: gzipContent(headers, body) };
  }
  if (fields === null && /^multipart\//i.test(headerValue(headers, "content-type") ?? "")) {
    return pacer.run(formContent(headers, body)).then((content) => ({ body, fields, content }));
  }
  const content = tensorContent(target, parsed);
  if (content === "stateful") return { body, fields, isStateful: true };
  return keptNames.includes("id") ? parsed : { body, fields, content };
}

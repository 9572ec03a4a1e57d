// The choice among the formats in which a request's body is read.
import { LISTED } from "../apis/api_table.ts";
import type { Endpoint } from "../apis/endpoints.ts";
import { fieldsOf, type ParsedBody } from "../apis/request_kind.ts";
import { headerValue } from "../messages/proxy_headers.ts";
import type { RequestPacer } from "../resources/request_pacer.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";
import { formContent } from "./form_content.ts";
import { gzipContent } from "./gzip_content.ts";
import { tensorContent } from "./tensor_content.ts";
import { mayUseState } from "./tensor_state.ts";

/** Reads as much of a body as its endpoints need. `keptNames` is `--proxy-keep-in-key`. */
export function parseBody(
  { target, endpoints }: { target: UpstreamRequest; endpoints: readonly Endpoint[] },
  body: Uint8Array,
  keptNames: readonly string[],
  pacer: RequestPacer,
): ParsedBody | Promise<ParsedBody> {
  const { headers } = target;
  const fields = fieldsOf(body);
  const parsed = { body, fields };
  const hasContent = endpoints.some(({ api }) => api === LISTED || api.isForm);
  if (!hasContent && endpoints[0].api.list?.kind !== "rows") return parsed;
  const complete = (isStateful: boolean): ParsedBody | Promise<ParsedBody> => {
    if (!hasContent) return { body, fields, isStateful };
    if (fields === null && headerValue(headers, "content-encoding") !== undefined) {
      return { body, fields, isStateful, content: gzipContent(headers, body) };
    }
    if (isStateful) return { body, fields, isStateful };
    if (fields === null && /^multipart\//i.test(headerValue(headers, "content-type") ?? "")) {
      return pacer.run(formContent(headers, body)).then((content) => ({ body, fields, content }));
    }
    return keptNames.includes("id")
      ? parsed
      : { body, fields, content: tensorContent(target, parsed) };
  };
  const isStateful = mayUseState(target, parsed, pacer);
  return isStateful instanceof Promise ? isStateful.then(complete) : complete(isStateful);
}

// Serves the dashboard's embedded files, with ETags and a strict content security policy.
import { DASHBOARD_FILES } from "../../dashboard/dashboard_assets.ts";
import { entityTag, tagListHas } from "./entity_tag.ts";
import { pathOf } from "./percent_decoding.ts";
import type { RequestContext } from "./request_context.ts";

/** Forbids external resources, inline code and framing. */
const CONTENT_SECURITY_POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
  "connect-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'";

const HEADERS: [string, string][] = [
  ["content-security-policy", CONTENT_SECURITY_POLICY],
  ["x-content-type-options", "nosniff"],
  ["x-frame-options", "DENY"],
  ["referrer-policy", "no-referrer"],
  ["cross-origin-opener-policy", "same-origin"],
  ["cross-origin-resource-policy", "same-origin"],
  ["cache-control", "no-cache"],
];

const encoder = new TextEncoder();

const tags = new Map<string, string>();

/** Returns the response for a dashboard file, or null if the path names none. */
export function dashboardFile({ request, url, pathStart }: RequestContext): Response | null {
  const path = pathOf(url, pathStart);
  if (!Object.hasOwn(DASHBOARD_FILES, path)) return null;
  const [type, text] = DASHBOARD_FILES[path];
  const tag = tags.getOrInsertComputed(path, () => entityTag(encoder.encode(text)));
  const headers = new Headers([...HEADERS, ["content-type", type], ["etag", tag]]);
  const known = request.headers.get("if-none-match");
  if (known !== null && tagListHas(known, tag, true)) {
    return new Response(null, { status: 304, headers });
  }
  return new Response(text, { headers });
}

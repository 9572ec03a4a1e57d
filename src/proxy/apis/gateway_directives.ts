// The headers and fields with which a request tells a gateway not to cache, and their equivalents in
// Cache-Control. `deno task manual` writes the table of docs/reference/proxy.md from these rows.
import { remembered } from "../../bytes/memoized.ts";
import { membersOf } from "../messages/json_spans.ts";
import {
  type CacheDirectives,
  type Header,
  headerValue,
  listItems,
  parseDirectives,
} from "../messages/proxy_headers.ts";
import { FIELDS_MAX } from "../resources/proxy_limits.ts";
import type { FieldPath } from "./api.ts";
import type { Endpoint } from "./endpoints.ts";
import { type ParsedBody, valueAt } from "./request_kind.ts";

export interface GatewayDirective {
  readonly maker: string;
  /** A header, or a member of one of the body's top-level objects. */
  readonly place: "header" | "field";
  readonly name: string;
  /** The value that turns it on, in lower case. `N` is a number of seconds. */
  readonly value: string;
  readonly equivalent: "no-cache" | "no-store" | "max-age=N";
}

// deno-fmt-ignore
export const GATEWAY_DIRECTIVES: readonly GatewayDirective[] = [
  { maker: "HTTP/1.0", place: "header", name: "pragma", value: "no-cache", equivalent: "no-cache" },
  { maker: "LiteLLM", place: "field", name: "cache.no-cache", value: "true", equivalent: "no-cache" },
  { maker: "LiteLLM", place: "field", name: "cache.no-store", value: "true", equivalent: "no-store" },
  { maker: "LiteLLM", place: "field", name: "cache.s-maxage", value: "N", equivalent: "max-age=N" },
  { maker: "Portkey", place: "header", name: "x-portkey-cache-force-refresh", value: "true", equivalent: "no-cache" },
  { maker: "OpenRouter", place: "header", name: "x-openrouter-cache-clear", value: "true", equivalent: "no-cache" },
  { maker: "OpenRouter", place: "header", name: "x-openrouter-cache", value: "false", equivalent: "no-store" },
  { maker: "Helicone", place: "header", name: "helicone-cache-enabled", value: "false", equivalent: "no-store" },
  { maker: "Cloudflare", place: "header", name: "cf-aig-skip-cache", value: "true", equivalent: "no-store" },
  { maker: "Cloudflare", place: "header", name: "cf-skip-cache", value: "true", equivalent: "no-store" },
  { maker: "Hugging Face", place: "header", name: "x-use-cache", value: "false", equivalent: "no-store" },
  { maker: "Hugging Face", place: "field", name: "options.use_cache", value: "false", equivalent: "no-store" },
];

const BY_HEADER: ReadonlyMap<string, GatewayDirective> = rowsIn("header");
const BY_FIELD: ReadonlyMap<FieldPath, GatewayDirective> = rowsIn("field");
/** The top-level fields that may hold directives. */
const HOLDERS: readonly string[] = [...new Set(BY_FIELD.keys().map((path) => path.split(".")[0]))];
const NO_PATHS: readonly FieldPath[] = [];

const headerEquivalents: (headers: readonly Header[]) => string = remembered((headers) =>
  headers.map(([name, value]) => equivalentOf(BY_HEADER.get(name), value)).join("")
);

/** Returns a request's directives: its `own` ones from Cache-Control, or else those for a gateway. */
export function requestDirectives(
  own: CacheDirectives,
  headers: readonly Header[],
  request: ParsedBody,
  endpoints: readonly Pick<Endpoint, "api">[],
): CacheDirectives {
  const isNoCacheVoid: boolean = own.refreshes && valueAt(request, "stream") === true &&
    endpoints.some(({ api }) => api.generation?.streamsWithNoCache);
  const isExplicit: boolean = own.noStore || own.onlyIfCached || own.maxAgeS !== Infinity ||
    own.refreshes && !isNoCacheVoid;
  let added: string = "";
  if (!isExplicit) {
    added = headerEquivalents(headers);
    for (const path of directiveFields(request)) {
      added += equivalentOf(BY_FIELD.get(path), valueAt(request, path));
    }
  }
  if (added === "" && !isNoCacheVoid) return own;
  const items: string[] = listItems(headerValue(headers, "cache-control") ?? "");
  return parseDirectives(items.filter((item) => item !== "no-cache").join() + added);
}

/**
 * Whether keys leave out a header. One that replaces the entry is left out with any value, so that it
 * also replaces the entry of a client that otherwise sends `false`.
 */
export function isDirectiveHeader([name, value]: Header): boolean {
  const row: GatewayDirective | undefined = BY_HEADER.get(name);
  return row?.equivalent === "no-cache" || equivalentOf(row, value) !== "";
}

/** Returns the fields that keys leave out: directives with any value, or an object of only those. */
export function omittedFields(request: ParsedBody): readonly FieldPath[] {
  const paths: readonly FieldPath[] = directiveFields(request);
  if (paths.length === 0) return paths;
  return HOLDERS.flatMap((holder) => {
    const members: FieldPath[] = memberPaths(request, holder);
    const found: FieldPath[] = members.filter((path) => paths.includes(path));
    return found.length > 0 && found.length === members.length ? [holder] : found;
  });
}

function directiveFields(request: ParsedBody): readonly FieldPath[] {
  let paths: readonly FieldPath[] = NO_PATHS;
  for (const holder of HOLDERS) {
    if (!request.fields?.has(holder)) continue;
    const members: FieldPath[] = memberPaths(request, holder);
    paths = [...paths, ...BY_FIELD.keys().filter((path) => members.includes(path))];
  }
  return paths;
}

function memberPaths({ body, fields }: ParsedBody, holder: string): FieldPath[] {
  const span = fields!.get(holder);
  return (span && membersOf(body, span, FIELDS_MAX))?.map(({ name }) => `${holder}.${name}`) ?? [];
}

/** Returns a comma and the directive that a value stands for, or nothing. */
function equivalentOf(row: GatewayDirective | undefined, value: unknown): string {
  if (row === undefined || typeof value === "object") return "";
  if (row.value !== "N") {
    return listItems(`${value}`).includes(row.value) ? `,${row.equivalent}` : "";
  }
  const seconds: string | undefined = /^(\d+)(?:\.\d+)?$/.exec(`${value}`)?.[1];
  return seconds === undefined ? "" : `,${row.equivalent.replace("N", seconds)}`;
}

function rowsIn(place: GatewayDirective["place"]): Map<string, GatewayDirective> {
  const rows: GatewayDirective[] = GATEWAY_DIRECTIVES.filter((row) => row.place === place);
  return new Map(rows.map((row) => [row.name, row]));
}

// Selects the request headers that are part of a cache key. All are forwarded in any case.
//
// A name is left out only if its owner uses it just for tracing or routing. Names are listed one by
// one where a family also has members that carry an identity, such as `x-forwarded-user`,
// `x-amzn-oidc-identity`, `cf-access-jwt-assertion` and `l5d-client-id`.
//
// `IGNORED` lists the headers that are left out, `AFFINITY_COOKIES` the cookies, and `TRACER_MEMBERS`
// the members of `baggage` and `tracestate`.
import { memoized, remembered } from "../../bytes/memoized.ts";
import { CREDENTIALS } from "../../config/proxy_settings.ts";
import { isDirectiveHeader } from "../apis/gateway_directives.ts";
import type { Header } from "../messages/proxy_headers.ts";

/** The header with which the manual numbers the samples of one prompt. */
export const SAMPLE_HEADER = "x-sample";
/** Inspect's random ID of a request. Nothing else tells the epochs of a sampled evaluation apart. */
export const INSPECT_HEADER: string = "x-irid";

/** What the first version of the keys left out, in addition to the headers of `TRACER_MEMBERS`. */
const FIRST_IGNORED = `cache-control sentry-trace traceparent user-agent via
  x-client-request-id x-forwarded-for x-request-id x-stainless-*`;

/** The headers that trace a request, or tell its client's address and its way. */
const TRACING = [
  `sentry-trace traceparent via x-client-request-id x-forwarded-for x-request-id`,
  // Request IDs and timings of nginx, HAProxy, Kong, Heroku and Varnish
  `request-id correlation-id x-correlation-id x-trace-id x-span-id x-unique-id x-request-start
   x-queue-start x-kong-request-id kong-request-id connect-time total-route-time x-varnish`,
  // The client's address and the hops on its way
  `x-real-ip x-client-ip true-client-ip x-original-forwarded-for x-forwarded-port x-forwarded-proto
   x-forwarded-scheme x-forwarded-server x-forwarded-ssl x-scheme cdn-loop`,
  // Envoy, Istio and Linkerd
  `x-envoy-attempt-count x-envoy-decorator-operation x-envoy-expected-rq-timeout-ms
   x-envoy-external-address x-envoy-force-trace x-envoy-is-timeout-retry x-envoy-retry-on
   x-envoy-max-retries x-client-trace-id x-ot-span-context l5d-remote-ip l5d-ctx-trace l5d-reqid`,
  // AWS, Google Cloud and Azure
  `x-amzn-trace-id x-amz-cf-id cloudfront-viewer-address cloudfront-forwarded-proto
   amz-sdk-invocation-id amz-sdk-request x-cloud-trace-context x-azure-ref x-azure-clientip
   x-azure-socketip x-azure-requestchain x-appgw-trace-id x-arr-log-id x-client-port client-ip
   x-ms-client-request-id x-ms-correlation-request-id x-ms-request-id x-ms-request-root-id
   x-ms-return-client-request-id request-context`,
  // Cloudflare, Fastly, Akamai, Vercel and Fly.io
  `cf-ray cf-connecting-ip cf-connecting-ipv6 cf-pseudo-ipv4 cf-visitor fastly-client-ip fastly-ff
   x-timer akamai-grn akamai-origin-hop x-akamai-request-id x-vercel-id x-vercel-forwarded-for
   fly-request-id fly-client-ip fly-region fly-forwarded-* fly-traceparent fly-tracestate
   cf-request-id x-sigsci-requestid x-vercel-proxied-for`,
  // Tracers
  `b3 x-b3-* uber-trace-id ot-tracer-* grpc-trace-bin x-datadog-trace-id x-datadog-parent-id
   x-datadog-sampling-priority x-datadog-origin x-datadog-tags newrelic x-newrelic-id
   x-newrelic-transaction x-dynatrace elastic-apm-traceparent x-instana-t x-instana-s x-instana-l
   x-honeycomb-trace sw8 sw8-x jaeger-debug-id langsmith-trace`,
].join(" ");
/** The headers of SDKs and `fetch`. */
const OF_CLIENTS =
  `cache-control user-agent x-stainless-* x-goog-api-client x-server-timeout x-fern-*
  x-ms-useragent sec-fetch-* pragma`;
const IGNORED = `${TRACING} ${OF_CLIENTS}`;

/** The cookies with which load balancers pin a client to a server, and CDNs detect bots. */
const AFFINITY_COOKIES = matcherOf(
  `AWSALB AWSALBCORS AWSALBAPP-* AWSELB AWSELBCORS GCLB GCILB ARRAffinity
   ARRAffinitySameSite ApplicationGatewayAffinity ApplicationGatewayAffinityCORS ASLBSA ASLBSACORS
   INGRESSCOOKIE SERVERID ROUTEID srv_id BIGipServer* heroku-session-affinity __cflb __cf_bm
   _cfuvid __cfruid ak_bmsc bm_sv bm_sz _abck`,
);
/** The name of the cookies with which AWS pins a client to a target group, such as a preview's. */
const TARGET_GROUP: string = "awsalbtg";
const TARGET_GROUP_COOKIES: RegExp = matcherOf("AWSALBTG AWSALBTGCORS");
/** The members that tracers add to these lists. A gateway may route by any other. */
const TRACER_MEMBERS: ReadonlyMap<string, RegExp> = new Map([
  ["baggage", matcherOf("sentry-* langsmith-* langfuse_* braintrust.parent")],
  // OpenTelemetry, Datadog, Elastic, Instana, SolarWinds, Azure, Sentry, New Relic and Dynatrace
  ["tracestate", matcherOf("ot dd es in sw az sentry *@nr *@dt")],
]);
/** The parameters of `Forwarded`, except `host`, which may select a tenant. */
const FORWARDED_HOP = /^(?:for|by|proto)=/i;

/** For headers that are partly hashed: returns that part of a value. */
const HASHED_PARTS = new Map<string, (value: string, selection: HashedHeaders) => string>([
  ["cookie", (value, it) => keptItems(value, /; */, (item) => it.omitsCookie(nameOf(item)))],
  ...TRACER_MEMBERS.keys().map((name) =>
    [name, (value: string) => routingMembers(name, value)] as const
  ),
  ["forwarded", (value) => keptItems(value, /[;,] */, (item) => FORWARDED_HOP.test(item))],
  // `fetch` sends these values if a request has none.
  ["accept", (value) => value === "*/*" ? "" : value],
  ["accept-language", (value) => value === "*" ? "" : value],
]);

/** The selection for one value of `proxy-ignore-header`. The `kept` names are always hashed. */
export class HashedHeaders {
  readonly #isIgnored: (name: string) => boolean;
  readonly #wasIgnored: (name: string) => boolean;
  readonly #ignoresTargetGroup: boolean;
  /** Whether the key leaves out a tracing or address header, without the user having asked for it. */
  readonly omitsTracing: (name: string) => boolean;

  constructor(readonly setting: string, readonly kept: readonly string[] = []) {
    const test = (builtIn: string) => {
      const ignored = matcherOf(`${builtIn} ${setting}`), names = setting.split(" ");
      return memoized((name) =>
        !kept.includes(name) &&
        (names.includes(name) || ignored.test(name) && !needsExactName(name))
      );
    };
    this.#isIgnored = test(IGNORED);
    this.#wasIgnored = test(FIRST_IGNORED);
    this.#ignoresTargetGroup = setting.split(" ").includes(TARGET_GROUP);
    const isTracing = test(`${TRACING} forwarded baggage tracestate`);
    const isChosen = test("");
    this.omitsTracing = (name: string) => isTracing(name) && !isChosen(name);
  }

  readonly of = remembered(this.#of.bind(this));
  /** Returns those of `of()`, and the directives for gateways. */
  readonly withDirectives = remembered(this.#withDirectives.bind(this));
  /** Returns those of `of()`, and the credentials that the setting keeps out of the key. */
  readonly withCredentials = remembered(this.#withCredentials.bind(this));
  readonly ofFirstKeys = remembered(this.#ofFirstKeys.bind(this));

  omitsCookie(name: string): boolean {
    const isListed: boolean = AFFINITY_COOKIES.test(name) ||
      this.#ignoresTargetGroup && TARGET_GROUP_COOKIES.test(name);
    return isListed && !this.kept.includes(name.toLowerCase());
  }

  #of(headers: readonly Header[]): Header[] {
    return this.#withDirectives(headers)
      .filter((header) => !isDirectiveHeader(header) || this.kept.includes(header[0]));
  }

  #withDirectives(headers: readonly Header[]): Header[] {
    const hashed: Header[] = [];
    for (const header of headers) {
      if (this.#isIgnored(header[0])) continue;
      const part = this.kept.includes(header[0])
        ? undefined
        : HASHED_PARTS.get(header[0])?.(header[1], this);
      if (part !== "") hashed.push(part === undefined ? header : [header[0], part]);
    }
    return hashed;
  }

  #withCredentials(headers: readonly Header[]): Header[] {
    const ignored = headers.filter(([name]) => this.#isIgnored(name) && CREDENTIALS.test(name));
    return ignored.length === 0 ? this.of(headers) : [...this.of(headers), ...ignored];
  }

  #ofFirstKeys(headers: readonly Header[]): Header[] {
    return headers.filter(([name, value]) => {
      const onlyTraces: boolean = TRACER_MEMBERS.has(name) && !this.kept.includes(name) &&
        routingMembers(name, value) === "";
      return !onlyTraces && !this.#wasIgnored(name);
    });
  }
}

/** Whether the header only tells samples of one prompt apart. */
export function namesSample(name: string): boolean {
  return name === SAMPLE_HEADER || name === INSPECT_HEADER;
}

/** Returns a list of `TRACER_MEMBERS` without those members. */
function routingMembers(header: string, list: string): string {
  const ofTracers: RegExp = TRACER_MEMBERS.get(header)!;
  return list.split(",").map((member) => member.trim())
    .filter((member) => member !== "" && !ofTracers.test(member.split("=", 1)[0])).join();
}

/** Whether a wildcard such as `x-*` leaves the header in the key. */
function needsExactName(name: string): boolean {
  return name === SAMPLE_HEADER || CREDENTIALS.test(name);
}

/** Compiles a list of names, in which `*` stands for any text. */
function matcherOf(names: string): RegExp {
  const patterns = names.trim().replaceAll(".", "\\.").replaceAll("*", ".*").split(/\s+/);
  return new RegExp(`^(?:${patterns.join("|")})$`);
}

function keptItems(list: string, separator: RegExp, isDropped: (item: string) => boolean): string {
  return list.split(separator).filter((item) => !isDropped(item)).join("; ");
}

/** Returns no name if a server might find a second cookie in the value. */
function nameOf(cookie: string): string {
  return /^([^=\s,]+)=[^\s,]*$/.exec(cookie)?.[1] ?? "";
}

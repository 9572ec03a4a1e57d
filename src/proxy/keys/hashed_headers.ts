// Selects the request headers that are part of a cache key. All are forwarded in any case.
//
// A name is left out only if its owner uses it just for tracing or routing. Names are listed one by
// one where a family also has members that carry an identity, such as `x-forwarded-user`,
// `x-amzn-oidc-identity`, `cf-access-jwt-assertion` and `l5d-client-id`.
//
// `IGNORED` lists the headers that are left out, `AFFINITY_COOKIES` the cookies, and `TRACER_MEMBERS`
// the members of `baggage` and `tracestate`. A member that names a user or an account stays in the key.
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
/** The members of `baggage` that belong to Sentry, LangSmith, Langfuse and Braintrust. */
const TRACER_BAGGAGE: string = "sentry-* langsmith-* langfuse_* braintrust.parent";
const USER_BAGGAGE: RegExp = matcherOf("sentry-user_id langfuse_user_id");
/** The members that differ in each run or session. Their neighbours name users, agents or projects. */
const RUN_BAGGAGE: string = [
  "gen_ai.agent.call.id gen_ai.conversation.id", // Pydantic AI
  // Datadog's browser SDK, and its tracer's spans of LLMs, annotations and experiments
  `session.id llmobs.trace_id llmobs.parent_id llmobs.parent_agent_span_id llmobs.session_id
   llmobs.sample_rate llmobs.sampling_decision annotations_context_id _ml_obs.experiment_id
   _ml_obs.experiment_run_id`,
].join(" ");

type MemberTests = Readonly<Record<"baggage" | "tracestate", (name: string) => boolean>>;

/** The members that tracers add to these lists. A gateway may route by any other. */
const TRACER_MEMBERS: MemberTests = {
  baggage: testOf(`${TRACER_BAGGAGE} ${RUN_BAGGAGE}`, USER_BAGGAGE),
  // OpenTelemetry, Datadog, Elastic, Instana, SolarWinds, Azure, Sentry, New Relic and Dynatrace
  tracestate: testOf("ot dd es in sw az sentry *@nr *@dt"),
};
/** Those that the seventh version of the keys left out. */
const SEVENTH_MEMBERS: MemberTests = { ...TRACER_MEMBERS, baggage: testOf(TRACER_BAGGAGE) };
/** The parameters of `Forwarded`, except `host`, which may select a tenant. */
const FORWARDED_HOP = /^(?:for|by|proto)=/i;

/** For headers that are partly hashed: returns that part of a value. */
const HASHED_PARTS = new Map<string, (value: string, selection: HashedHeaders) => string>([
  ["cookie", (value, it) => keptItems(value, /; */, (item) => it.omitsCookie(nameOf(item)))],
  ["baggage", (value, it) => routingMembers(value, it.tracerMembers.baggage)],
  ["tracestate", (value, it) => routingMembers(value, it.tracerMembers.tracestate)],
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
  #seventh: HashedHeaders | null = null;
  /** Whether the key leaves out a tracing or address header, without the user having asked for it. */
  readonly omitsTracing: (name: string) => boolean;

  constructor(
    readonly setting: string,
    readonly kept: readonly string[] = [],
    readonly tracerMembers: MemberTests = TRACER_MEMBERS,
  ) {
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

  /** The selection of the seventh version of the keys, which covered the IDs of runs, but no users. */
  get seventh(): HashedHeaders {
    this.#seventh ??= new HashedHeaders(this.setting, this.kept, SEVENTH_MEMBERS);
    return this.#seventh;
  }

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
      const onlyTraces: boolean = (name === "baggage" || name === "tracestate") &&
        !this.kept.includes(name) &&
        routingMembers(value, this.tracerMembers[name]) === "";
      return !onlyTraces && !this.#wasIgnored(name);
    });
  }
}

/** Whether the header only tells samples of one prompt apart. */
export function namesSample(name: string): boolean {
  return name === SAMPLE_HEADER || name === INSPECT_HEADER;
}

/** Whether `baggage` has a member in which a tracer names the user. */
export function namesUser(baggage: string): boolean {
  return baggage.split(",").some((member) => USER_BAGGAGE.test(member.trim().split("=", 1)[0]));
}

/** Returns a list without the members of tracers. */
function routingMembers(list: string, isOfTracer: (name: string) => boolean): string {
  return list.split(",").map((member) => member.trim())
    .filter((member) => member !== "" && !isOfTracer(member.split("=", 1)[0])).join();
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

function testOf(names: string, exceptions?: RegExp): (name: string) => boolean {
  const listed: RegExp = matcherOf(names);
  return (name) => listed.test(name) && !exceptions?.test(name);
}

function keptItems(list: string, separator: RegExp, isDropped: (item: string) => boolean): string {
  return list.split(separator).filter((item) => !isDropped(item)).join("; ");
}

/** Returns no name if a server might find a second cookie in the value. */
function nameOf(cookie: string): string {
  return /^([^=\s,]+)=[^\s,]*$/.exec(cookie)?.[1] ?? "";
}

// Why the model proxy called the model, and what an operator can do about it.
//
// A reason is one of the kinds below, followed by the names that it is about: `header x-call`. The
// texts have no commas or equals signs, which INFO would have to escape.
import type { BypassReason } from "./table/proxy_rows.ts";

/** The cause, and its remedy. `#` is the number of requests, and `@` the names. */
type Texts = readonly [cause: string, remedy: string];

const DIFFERED = "differed in # otherwise equal requests";
const LIMITS = "send smaller requests; see the limits in docs/reference/proxy.md";
const CHECK_STORE = "expected while the server loads or a model changes; otherwise " +
  "check maxmemory and disk space and the server log; a cluster needs --cluster-forward yes";

// deno-fmt-ignore
const BYPASSES: Readonly<Record<BypassReason, Texts>> = {
  sampled: ["# requests did not set temperature to 0",
    "replay one answer with --proxy-cache-sampled or a cache rule's option sampled; number several with an X-Sample header"],
  stateful: ["# requests kept state or ran tools on the model server",
    "set store to false; use only tools that the client runs; send large compressed tensors as binary data; sequences and shared memory are never cached"],
  url: ["# requests had the model server fetch a URL", "send the bytes instead; or send Cache-Control: max-age if the content does not change for that long"],
  request: ["# requests asked for a new answer", "remove no-cache and no-store from their Cache-Control header or their directives for a gateway; or raise max-age"],
  path: ["# requests had a path that is not cached", "none needed unless it is a model's own route; then see Other model servers in docs/reference/proxy.md"],
  body: ["# requests had an empty input or an unexpected shape", "none needed for a built-in API; for your own route check the input field of --proxy-cache-rows or cache any body whole with --proxy-cache-path"],
  size: ["# requests were too large to cache", LIMITS],
  memory: ["# requests found the proxy's buffers full", LIMITS],
  store: ["# requests could not use the store", CHECK_STORE],
  revoked: ["# requests had credentials that the upstream had last answered with 401 or 403", "none needed; their entries hit again once the upstream accepts them"],
  answer: ["# partly cached batches got no output for some input or shared calls had an answer for one client only", "check the model server's answer"],
};

// deno-fmt-ignore
const UNSTORED = {
  status: ["# calls failed or had a status other than 200", "check the model server and the requests"],
  incomplete: ["# answers were incomplete or empty or of an unexpected shape", "check their finish reason; or the output field of --proxy-cache-rows"],
  "single-use": ["# answers had function arguments that are not JSON or a token that expires", "none needed; a retry calls the model again"],
  refused: ["# answers were filtered or refused", "none needed; a retry calls the model again"],
  empty: ["# answers had no output besides reasoning", "raise the token limit if they end with it"],
  "not-json": ["# answers were not the JSON that was asked for", "none needed; a retry calls the model again"],
  cut: ["# answers were cut although their request set no token limit", "set a limit or enlarge the model's context if every retry is cut too"],
  "no-call": ["# answers lacked the tool call that their request required or their finish reason announced", "none needed; a retry calls the model again"],
  "unknown-tool": ["# answers called a tool that their request did not offer", "none needed; a retry calls the model again"],
  blank: ["# answers to a chat had only white space", "none needed; a retry calls the model again"],
  "no-field": ["# answers lacked a required field of a schema or of a tool's arguments", "none needed; a retry calls the model again"],
  tools: ["# answers listed searches or tools that the model server ran", "none needed"],
  vary: ["# answers had a Vary header with * or a header that the key leaves out", "add that header to --proxy-keep-in-key; or to --proxy-ignore-header if it selects no answer"],
  shape: ["# answers did not have the shape of the API that is built in for their path", "if the route is your own add it to --proxy-bypass-path; or to --proxy-cache-path if it has no side effects"],
  index: ["# answers had results whose index may name their row", "if the model server sorts its results remove that rule of --proxy-cache-rows and cache the path whole"],
  stateful: ["# answers were kept by the model server", "set store to false or opt in as for sampled answers"],
  "no-store": ["# answers had Cache-Control: no-store", "store them with --proxy-ignore-no-store"],
  private: ["# answers had Cache-Control: private but no credential in their key", "send an API key that the key covers; or store them with --proxy-ignore-no-store if all clients may share them"],
  unframed: ["# answers ended only with their connection and may have been cut", "let the model server send a Content-Length or chunks"],
  encoding: ["# answers had an unknown Content-Encoding", "let the model server use gzip or br or none"],
  stream: ["# answers were streamed in a form that cannot be checked", "turn streaming off unless other streams of that path hit"],
  length: ["# answers were speech without a Content-Length and may have ended early",
    "if fragments are acceptable and no client asks for events store them anyway with --proxy-cache-path '/audio/speech'"],
  version: ["# answers were not of the current version of their model", "none needed"],
  size: ["# answers were too large to store", LIMITS],
  store: ["# answers were refused by the store or retired meanwhile", CHECK_STORE],
} as const satisfies Record<string, Texts>;

/** Why the answer of a model call is not stored. It is counted as `unstored-<reason>`. */
export type UnstoredReason = keyof typeof UNSTORED;

// deno-fmt-ignore
const REASONS: Readonly<Record<string, Texts>> = {
  ...BYPASSES,
  new: ["# requests had a prompt or inputs that were not seen recently", "none needed"],
  check: ["# requests recomputed old entries to check them", "none needed; --proxy-revalidate sets the age"],
  doubt: ["# requests recomputed old answers after the model had not repeated one",
    "expected after a change of the model; if it varies at temperature 0 choose an age with a --ttl-rule for that model or with Cache-Control: max-age and declare each version with MODELVERSION"],
  audit: ["# requests recomputed random old entries to audit them", "none needed; --proxy-audit-share sets the share"],
  changed: ["# batches had outputs from before a failed check", "none needed if the model has changed; otherwise set --proxy-vector-tolerance above its noise and above any percentage in the log"],
  live: ["# requests asked about the model server itself", "only Cache-Control: only-if-cached replays them"],
  unrecorded: ["# requests with only-if-cached matched no recording",
    "use the same upstream URL and API key and headers as when recording; or record again"],
  gone: ["# repeated requests found no entry",
    "if entries are evicted raise --maxmemory; if they expire raise the TTL that you have set; or add a --ttl-rule for that model unless it embeds; see Retention in docs/reference/proxy.md"],
  unstored: ["# repeated requests had no stored answer",
    "see the reasons that start with unstored-; on a path that you added also send the fields in one order and spacing"],
  version: ["# requests had only answers of another version of their model", "none needed; INFO proxy lists the changes"],
  header: [`@ ${DIFFERED}`, "add @ to proxy-ignore-header unless it identifies a client or selects an answer"],
  credential: [`@ ${DIFFERED}`, "it may identify the client; only requests with the same value share answers"],
  field: [`the field @ ${DIFFERED}`, "send one value; or add it to --proxy-ignore-field unless it affects the answer"],
  keyed: [`@ ${DIFFERED}`, "send one value; each value has its own answer"],
  query: [`the URL's query ${DIFFERED}`, "send the same query"],
  ...Object.fromEntries(Object.entries(UNSTORED).map(([reason, texts]) => [`unstored-${reason}`, texts])),
};
/** The reason `path` with the ending of an inference route. */
const INFERENCE_PATH: Texts = [
  "# requests had a path that is not cached and ends in @",
  "if equal requests may share an answer on all paths with that ending add --proxy-cache-path '@'",
];
const OTHER: Texts = [`further headers or fields ${DIFFERED}`, "CONFIG RESETSTAT clears this list"];

export const REASON_KINDS: readonly string[] = Object.keys(REASONS);

/** Returns the texts for a reason. Without a count, they speak of "some" requests. */
export function explanationOf(reason: string, count?: number): { cause: string; remedy: string } {
  const [kind, ...names] = reason.split(" ");
  const texts = kind === "path" && names.length > 0 ? INFERENCE_PATH : REASONS[kind] ?? OTHER;
  const [cause, remedy] = texts.map((text) =>
    text.replace("#", `${count ?? "some"}`).replace("@", names.join(" and "))
  );
  if (count !== 1) return { cause, remedy };
  const singular = cause.replace(
    /(request|answer|call|batch)e?s( were)?/,
    (_, noun, verb) => verb ? `${noun} was` : noun,
  );
  return { cause: singular, remedy };
}

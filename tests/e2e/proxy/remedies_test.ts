// suite: long
// Follows the remedy of each reason for a miss. The request then hits, and embeddings keep their TTL
// and their checks.
import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import { CACHED_BYTES_MAX, INFLATED_BYTES_MAX } from "../../../src/proxy/resources/proxy_limits.ts";
import { explanationOf, REASON_KINDS } from "../../../src/telemetry/proxy_reasons.ts";
import { INFER, tensors } from "../../support/proxy/content_requests.ts";
import { type ModelCall, sendJson } from "../../support/proxy/mock_model.ts";
import { embeddingAnswer, wholeAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  keyOf,
  NO_AUDITS,
  startProxy,
  takeAdvice,
} from "../../support/proxy/proxy_client.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";

/** What the operator, the client and the model server do. The request is sent three times. */
interface Conduct {
  readonly flags?: string[];
  readonly request?: (turn: number) => [path: string, body: object, headers?: object];
  readonly answer?: (call: ModelCall) => unknown;
  /** The time between the first request and the second. */
  readonly pauseDays?: number;
  /** Whether the first request is also repeated after a further such pause, before the second. */
  readonly isRepeated?: true;
}

/** `words` are part of the remedy, and `change` does what they say. */
type Remedy = [reason: string, words: string, before: Conduct, change: Conduct];

const DAY_MS = 86_400_000;
const GOOD = wholeAnswer("chat/completions", "id", ["a"]);
const asking = (path: string, body: object, headers = {}): Conduct => ({
  request: () => [path, body, headers],
});
const answering = (body: object, headers = {}, status = 200): Conduct => ({
  answer: (call) => sendJson(call, body, status, headers),
});
const flagged = (...flags: string[]): Conduct => ({ flags });
const PLAIN = asking(CHAT, chat("a"));
const SAMPLED = asking(CHAT, chat("a", { temperature: 1 }));
const BY_USER: Conduct = { request: (turn) => [CHAT, chat("a", { user: `${turn}` })] };
const byHeader = (name: string): Conduct => ({
  request: (turn) => [CHAT, chat("a"), { [name]: turn }],
});
const controlled = (value: string): Conduct => asking(CHAT, chat("a"), { "cache-control": value });
const rowRule = (fields: string): Conduct => flagged("--proxy-cache-rows", `/own ${fields}`);
const ROWS = { ...asking("/own", { rows: [1] }), ...answering({ data: [1] }) };
const response = (fields: object): Conduct =>
  asking("/v1/responses", { temperature: 0, input: "a", ...fields });
const KEPT: Conduct = {
  ...response({}),
  answer: (call) =>
    sendJson(call, { ...wholeAnswer("responses", "id", ["a"]), store: call.json.store ?? true }),
};
const LONG = "a".repeat(INFLATED_BYTES_MAX);
const compressed = (fields: object, binary?: string): Conduct => {
  const [body, headers] = tensors(fields, binary);
  return asking(INFER, gzipSync(body), { ...headers, "content-encoding": "gzip" });
};
const showing = (url: string, headers = {}): Conduct =>
  asking(CHAT, chat("", { messages: [{ content: [{ image_url: { url } }] }] }), headers);
const PICTURE_URL = "https://pictures.example/a.png";
const VARIED: Conduct = {
  ...asking(CHAT, chat("a"), { baggage: "a" }),
  ...answering(GOOD, { vary: "baggage" }),
};
const PRIVATE: Conduct = answering(GOOD, { "cache-control": "private" });
const UNSTEADY: Conduct = {
  answer: (call) => sendJson(call, wholeAnswer("chat/completions", "id", [`${call.number}`])),
  pauseDays: 0.1,
  isRepeated: true,
};

// deno-fmt-ignore
const REMEDIES: readonly Remedy[] = [
  ["sampled", "--proxy-cache-sampled", SAMPLED, flagged("--proxy-cache-sampled")],
  ["sampled", "option sampled", SAMPLED, flagged("--cache-rule", "proxy:m:* sampled=yes")],
  ["stateful", "store to false", response({ store: true }), response({ store: false })],
  ["stateful", "tools that the client runs",
    response({ tools: [{ type: "web_search" }] }), response({ tools: [{ type: "function" }] })],
  ["stateful", "as binary data",
    { ...compressed({ data: LONG }), ...flagged("--proxy-cache-path", INFER) }, compressed({}, LONG)],
  ["url", "send the bytes", showing(PICTURE_URL), showing("data:image/png;base64,AAAA")],
  ["url", "max-age", showing(PICTURE_URL), showing(PICTURE_URL, { "cache-control": "max-age=60" })],
  ["request", "remove no-cache", controlled("no-cache"), PLAIN],
  ["request", "and no-store", controlled("no-store"), PLAIN],
  ["request", "raise max-age",
    { ...controlled("max-age=1"), pauseDays: 0.5 }, controlled("max-age=86400")],
  ["path", "Other model servers", ROWS, rowRule("rows=data")],
  ["path /classify", "--proxy-cache-path '/classify'",
    asking("/classify", { input: "a" }), flagged("--proxy-cache-path", "/classify")],
  ["body", "the input field", { ...ROWS, ...rowRule("wrong=data") }, rowRule("rows=data")],
  ["body", "--proxy-cache-path",
    asking(EMBEDDINGS, { own: 1 }), flagged("--proxy-cache-path", "/embeddings")],
  ["size", "smaller requests", asking(CHAT, chat("a".repeat(CACHED_BYTES_MAX))), PLAIN],
  ["gone", "--ttl-rule for that model unless it embeds",
    { pauseDays: 1.5 }, flagged("--ttl-rule", "proxy:m:*=2d")],
  ["gone", "raise the TTL that you have set",
    { pauseDays: 1.5, ...flagged("--ttl-rule", "proxy:m:*=1h") }, flagged("--ttl-rule", "proxy:m:*=2d")],
  ["changed", "--proxy-vector-tolerance above its noise", {
    ...asking(EMBEDDINGS, { input: "a" }),
    answer: (call) => sendJson(call, embeddingAnswer(call.json, () => [1, call.number === 1 ? 0 : 0.05])),
    pauseDays: 2,
  }, flagged("--proxy-vector-tolerance", "8")],
  ["doubt", "--ttl-rule for that model", UNSTEADY, flagged("--ttl-rule", "proxy:m:*=1d")],
  ["doubt", "max-age", UNSTEADY, controlled("max-age=86400")],
  ["live", "only-if-cached", { ...asking("/api/show", {}), ...flagged("--proxy-cache-sampled") },
    { request: (turn) => ["/api/show", {}, turn > 0 ? { "cache-control": "only-if-cached" } : {}] }],
  ["unrecorded", "record again", controlled("only-if-cached"), PLAIN],
  ["unstored", "in one order", {
    ...flagged("--proxy-cache-path", "/own"),
    request: (turn) => ["/own", turn === 0 ? { text: "a", b: 1 } : { b: 1, text: "a" }],
  }, asking("/own", { text: "a", b: 1 })],
  ["header x-a", "proxy-ignore-header", byHeader("x-a"), flagged("--proxy-ignore-header", "x-a")],
  ["credential x-api-key", "the same value",
    byHeader("x-api-key"), asking(CHAT, chat("a"), { "x-api-key": 1 })],
  ["field user", "--proxy-ignore-field", BY_USER, flagged("--proxy-ignore-field", "user")],
  ["keyed user", "send one value",
    { ...BY_USER, ...flagged("--proxy-keep-in-key", "user") }, asking(CHAT, chat("a", { user: "1" }))],
  ["query", "the same query",
    { request: (turn) => [`${CHAT}?${turn}`, chat("a")] }, asking(`${CHAT}?1`, chat("a"))],
  ["unstored-status", "check the model server", answering({}, {}, 500), answering(GOOD)],
  ["unstored-incomplete", "the output field", { ...ROWS, ...rowRule("rows=wrong") }, rowRule("rows=data")],
  ["unstored-empty", "raise the token limit", {
    ...asking(CHAT, chat("a", { max_tokens: 1 })),
    answer: (call) => sendJson(call, call.json.max_tokens > 1 ? GOOD : { choices: [{ finish_reason: "length" }] }),
  }, asking(CHAT, chat("a", { max_tokens: 9 }))],
  ["unstored-cut", "set a limit",
    answering({ choices: [{ text: "a", finish_reason: "length" }] }), asking(CHAT, chat("a", { max_tokens: 9 }))],
  ["unstored-vary", "--proxy-keep-in-key", VARIED, flagged("--proxy-keep-in-key", "baggage")],
  ["unstored-vary", "--proxy-ignore-header", VARIED, flagged("--proxy-ignore-header", "baggage")],
  ["unstored-shape", "--proxy-cache-path",
    asking("/v1/decisions", { questions: [1] }), flagged("--proxy-cache-path", "/v1/decisions")],
  ["unstored-index", "cache the path whole",
    { ...ROWS, ...rowRule("rows=data"), ...answering({ data: [{ index: 0 }] }) },
    flagged("--proxy-cache-path", "/own")],
  ["unstored-stateful", "store to false", KEPT, response({ store: false })],
  ["unstored-stateful", "opt in", KEPT, flagged("--proxy-cache-sampled")],
  ["unstored-no-store", "--proxy-ignore-no-store",
    answering(GOOD, { "cache-control": "no-store" }), flagged("--proxy-ignore-no-store")],
  ["unstored-private", "send an API key", PRIVATE, asking(CHAT, chat("a"), { authorization: "a" })],
  ["unstored-private", "--proxy-ignore-no-store", PRIVATE, flagged("--proxy-ignore-no-store")],
  ["unstored-unframed", "or chunks", {
    ...asking("/own", {}), ...flagged("--proxy-cache-path", "/own"),
    answer: ({ response }) => response.socket!.end("HTTP/1.1 200 OK\r\ncontent-type: text/csv\r\n\r\n1"),
  }, answering([1], { "content-type": "text/csv" })],
  ["unstored-encoding", "or none", answering(GOOD, { "content-encoding": "own" }), answering(GOOD)],
  ["unstored-stream", "turn streaming off",
    answering(GOOD, { "content-type": "application/json-seq" }), answering(GOOD)],
  ["unstored-length", "--proxy-cache-path '/audio/speech'", {
    ...asking("/v1/audio/speech", { input: "a" }, { "cache-control": "max-age=60" }),
    ...answering([], { "content-type": "audio/mpeg" }),
  }, flagged("--proxy-cache-path", "/audio/speech")],
  ["unstored-size", "smaller requests", {
    ...asking(CHAT, chat("a", { max_tokens: CACHED_BYTES_MAX })),
    answer: (call) => sendJson(call, { ...GOOD, padding: "a".repeat(call.json.max_tokens ?? 1) }),
  }, PLAIN],
  ["unstored-store", "check maxmemory", {
    ...answering({ ...GOOD, padding: LONG.repeat(5) }),
    ...flagged("--maxmemory", "16mb"),
  }, flagged("--maxmemory", "128mb")],
  ["answer", "check the model server's answer", {
    ...asking("/own", { rows: [1, 1] }), ...rowRule("rows=data"), ...answering({ data: [] }),
  }, answering({ data: [1] })],
];

async function run([reason, words, before, change]: Remedy, isFollowed: boolean): Promise<void> {
  const { flags = [], request, answer, pauseDays = 0, isRepeated } = {
    ...PLAIN,
    ...before,
    ...isFollowed && change,
  };
  using clock = new ServerClock();
  await using setup = await startProxy({ workers: 1, clock, flags: [...flags, ...NO_AUDITS] });
  const { model, proxy } = setup;
  if (answer !== undefined) model.behave = answer;
  await proxy.post(...request!(0));
  await proxy.untilIdle();
  if (isRepeated) {
    clock.advance(pauseDays * DAY_MS);
    await proxy.post(...request!(0));
    await proxy.untilIdle();
  }
  if (isFollowed) await takeAdvice(proxy);
  clock.advance(pauseDays * DAY_MS);
  await proxy.post(...request!(1));
  const remedy = (await takeAdvice(proxy))[reason];
  if (!isFollowed) return assert.ok(remedy?.includes(words), `${remedy}`);
  assert.deepEqual([remedy, (await proxy.post(...request!(2))).cache], [undefined, "hit"]);
  model.reset();
  const embed = () => proxy.post(EMBEDDINGS, { model: "embed", input: "a" });
  assert.equal(await proxy.command("PTTL", keyOf(await embed())), 30 * DAY_MS);
  clock.advance(3 * DAY_MS);
  await embed();
  assert.ok("check" in await takeAdvice(proxy));
}

for (const remedy of REMEDIES) {
  Deno.test(`the reason ${remedy[0]} ends with the remedy "${remedy[1]}"`, async () => {
    await run(remedy, false);
    await run(remedy, true);
  });
}

Deno.test("every remedy is followed above, and none sets one TTL for all entries", () => {
  const followed = REMEDIES.map(([reason]) => explanationOf(reason.split(" ")[0]).remedy);
  for (const reason of REASON_KINDS) {
    const { remedy } = explanationOf(reason);
    assert.ok(followed.includes(remedy) || /^none needed(?:;|$)/.test(remedy), reason);
    assert.doesNotMatch(remedy, /--proxy-ttl|[,=]/);
  }
});

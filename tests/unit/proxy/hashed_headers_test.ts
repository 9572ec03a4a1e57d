// The parts of `baggage`, `tracestate` and cookies by which a gateway may choose a model.
import assert from "node:assert/strict";
import { endpointFinder } from "../../../src/proxy/apis/endpoints.ts";
import { classify, fieldsOf } from "../../../src/proxy/apis/request_kind.ts";
import { CacheKeys } from "../../../src/proxy/keys/cache_key.ts";
import { HashedHeaders } from "../../../src/proxy/keys/hashed_headers.ts";
import type { Header } from "../../../src/proxy/messages/proxy_headers.ts";
import { answerKeysOf } from "../../support/proxy/answer_keys.ts";

const DEFAULTS: HashedHeaders = new HashedHeaders("");
const TRACED: Header[] = [
  ["baggage", "sentry-trace_id=1, sentry-sample_rand=0.2;a,langsmith-tags=b,"],
  ["tracestate", "dd=s:1;p:2,ot=th:8, 33@nr=0-0-33,ab-cd@dt=fw4;0"],
];
const ROUTED: Header[] = [
  ["baggage", "sd-routing-key=preview"],
  ["cookie", "AWSALBTG=preview; AWSALBTGCORS=preview"],
  ["tracestate", "add=preview"],
];

Deno.test("no version of the keys covers the members that tracers add", () => {
  assert.deepEqual([DEFAULTS.of(TRACED), DEFAULTS.ofFirstKeys(TRACED)], [[], []]);
  assert.deepEqual(DEFAULTS.of([["baggage", "sentry-a=1,b=2;c, sentry-d=3 ,e=4"]]), [
    ["baggage", "b=2;c,e=4"],
  ]);
});

Deno.test("all versions of the keys cover other members, and the cookies of a target group", () => {
  assert.deepEqual([DEFAULTS.of(ROUTED), DEFAULTS.ofFirstKeys(ROUTED)], [ROUTED, ROUTED]);
});

Deno.test("--proxy-ignore-header leaves them out, and --proxy-keep-in-key keeps those of tracers", () => {
  const ignoring: HashedHeaders = new HashedHeaders("baggage tracestate awsalbtg");
  assert.deepEqual(ignoring.of(ROUTED), []);
  assert.deepEqual(ignoring.of([["cookie", "AWSALBTG=1; id=2"]]), [["cookie", "id=2"]]);
  const keeping: HashedHeaders = new HashedHeaders("", ["baggage", "tracestate"]);
  assert.deepEqual([keeping.of(TRACED), keeping.ofFirstKeys(TRACED)], [TRACED, TRACED]);
});

Deno.test("keys leave out the IDs of runs and sessions, but cover users, accounts and similar names", () => {
  const runs: string = `gen_ai.agent.call.id gen_ai.conversation.id session.id llmobs.trace_id
    llmobs.parent_id llmobs.parent_agent_span_id llmobs.session_id llmobs.sample_rate
    llmobs.sampling_decision annotations_context_id _ml_obs.experiment_id _ml_obs.experiment_run_id
    langfuse_session_id`;
  const others: string = `user.id account.id sentry-user_id langfuse_user_id gen_ai.agent.name
    llmobs.ml_app _ml_obs.experiment_run_iteration session_id session.id2 my.session.id`;
  const listOf = (names: string): string => names.split(/\s+/).map((name) => `${name}=1`).join();
  assert.deepEqual(DEFAULTS.of([["baggage", `${listOf(runs)},${listOf(others)}`]]), [
    ["baggage", listOf(others)],
  ]);
});

Deno.test("a key of 0.13.0 is a former one, but only for a replay if it has left out a user", () => {
  const formerKeys = (baggage: string, onlyIfCached: boolean): string[] => {
    const url: string = "/v1/chat/completions";
    const body: Uint8Array = new TextEncoder().encode('{"model":"m"}');
    const parsed = { body, fields: fieldsOf(body) };
    const kind = classify(endpointFinder([], [])("POST", url), parsed, () => true);
    const upstream = { method: "POST", url, headers: [["baggage", baggage]] as Header[] };
    const request = { ...kind, ...parsed, upstream, directives: { onlyIfCached } };
    return answerKeysOf(new CacheKeys(() => ""), request).former.map((key) => key.slice(-16));
  };
  assert.equal(formerKeys("session.id=1,a=b", false)[0], "b786af8588b5fd6b");
  assert.equal(formerKeys("gen_ai.conversation.id=1", false)[0], "b911bf95f8af0906");
  assert.equal(formerKeys("langfuse_user_id=u", true)[0], "bbb7ad9b5bd5f217");
  assert.ok(!formerKeys("sentry-a=1, langfuse_user_id=u", false).includes("bbb7ad9b5bd5f217"));
});

// The parts of `baggage`, `tracestate` and cookies by which a gateway may choose a model.
import assert from "node:assert/strict";
import { HashedHeaders } from "../../../src/proxy/keys/hashed_headers.ts";
import type { Header } from "../../../src/proxy/messages/proxy_headers.ts";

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

// The checks of binary answers: tensors are compared, and others only prove their credential.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { JSON_LENGTH } from "../../support/proxy/content_requests.ts";
import { inputs, LISTED, Traffic } from "../../support/proxy/simulation/warranty_traffic.ts";

const ALL: string[] = inputs(0, 40);
const [FIRST, SECOND] = ALL;
const KEY: object = { authorization: "Bearer a" };
const UPDATE: string = "/v2/repository/models/part/load";

/** Returns a model whose answers have these bytes, and which counts its calls. */
function serving(type: string, bytesOf: (t: Traffic) => Uint8Array, ...flags: string[]): Traffic {
  const t = new Traffic(LISTED, 1, ...flags);
  t.headers = [["content-type", type]];
  t.model.respond = (path) => {
    if (path !== UPDATE) t.calls.push([]);
    return t.model.status === 200 ? [200, bytesOf(t)] : [t.model.status, { error: "no" }];
  };
  return t;
}

/** Each answer differs from the last. */
function speaking(...flags: string[]): Traffic {
  return serving("audio/wav", (t) => Uint8Array.of(255, t.below(256), t.below(256)), ...flags);
}

async function cachesOf(t: Traffic, all: readonly string[], headers: object = {}): Promise<string> {
  return (await t.job(all, 1, headers)).map(({ cache }) => cache).join(" ");
}

Deno.test("binary tensors get a warranty from 32 matches, and none after a swap", async () => {
  const output = { datatype: "FP32", parameters: { binary_data_size: 4 } };
  const json = Buffer.from(JSON.stringify({ outputs: [output] }));
  using t = serving(
    "application/octet-stream",
    ({ model, random }) => {
      const rent = Float32Array.of(1234.5 * model.weights + random() / 100);
      return Buffer.concat([json, new Uint8Array(rent.buffer)]);
    },
    "--proxy-audit-share",
    "0",
  );
  t.headers.push([JSON_LENGTH, `${json.length}`]);
  await t.job(ALL);
  for (const [weights, callCount] of [[1, 32], [2, 40]]) {
    t.model.weights = weights;
    await t.pause(61);
    await t.job(ALL);
    assert.equal(t.calls.length, callCount);
  }
  // Checks in the background read the tensors too.
  await t.pause(7200);
  await t.job(ALL);
  await t.pause(0);
  await t.stream(ALL, 130, 1);
  assert.ok(t.calls.length > 0 && t.calls.length < 10, `${t.calls.length}`);
});

Deno.test("another binary answer is not compared, but misses after an update of its server", async () => {
  for (const [type, byte] of [["application/octet-stream", 65], ["text/html", 255]] as const) {
    using t = serving(type, () => Uint8Array.of(byte));
    t.random = () => 0;
    await t.ask([FIRST]);
    await t.pause(7200);
    assert.deepEqual([await cachesOf(t, [FIRST], { cookie: "AWSALB=1" }), t.calls], ["hit", []]);
    await t.post({}, {}, UPDATE);
    assert.equal(await cachesOf(t, [FIRST, FIRST]), "miss hit");
  }
});

Deno.test("with a credential, one successful call lets binary answers hit for a period", async () => {
  for (const [headers, query] of [[KEY, ""], [{ "x-api-key": "a" }, ""], [{}, "?key=a"]] as const) {
    using t = speaking();
    t.path += query;
    t.random = () => 0;
    await t.job(ALL, 1, headers);
    await t.pause(61);
    await t.job(ALL, 1, headers);
    assert.equal(t.calls.length, 1);
    await t.pause(61);
    t.model.status = 401;
    assert.equal((await t.ask([SECOND], headers)).status, 401);
  }
});

Deno.test("the fresh binary answer of a check replaces its entry", async () => {
  using t = speaking();
  await t.ask([FIRST], KEY);
  await t.pause(61);
  const [fresh, hit] = await t.job([FIRST, FIRST], 1, KEY);
  assert.deepEqual([fresh.cache, hit.cache, hit.text], ["miss", "hit", fresh.text]);
});

Deno.test("steady traffic proves its credential in the background, until that is revoked", async () => {
  using t = speaking();
  await t.job(ALL, 1, KEY);
  await t.pause(0);
  const replies = await t.stream(ALL, 130, 1, KEY);
  assert.ok(replies.filter(({ cache }) => cache !== "hit").length <= 3);
  assert.ok(t.calls.length >= 2 && t.calls.length <= 5, `${t.calls.length}`);
  t.model.status = 401;
  await t.stream(ALL, 62, 1, KEY);
  assert.equal((await t.ask([FIRST], KEY)).status, 401);
});

Deno.test("a failed call proves no credential, but stale-if-error covers it", async () => {
  using t = speaking();
  await t.ask([FIRST], KEY);
  await t.pause(61);
  t.model.status = 503;
  assert.deepEqual((await t.job([FIRST, FIRST], 1, KEY)).map(({ status }) => status), [503, 503]);
  const lenient = { ...KEY, "cache-control": "stale-if-error=60" };
  assert.equal((await t.ask([FIRST], lenient)).status, 200);
});

Deno.test("a binary answer grants no warranty to the texts of its path", async () => {
  using t = serving("text/plain", ({ model }) => Uint8Array.of(model.weights));
  // The byte 255 is not UTF-8.
  for (const [input, weights] of [[FIRST, 255], [SECOND, 65]] as const) {
    t.model.weights = weights;
    await t.ask([input], KEY);
  }
  await t.pause(61);
  t.model.weights = 255;
  await t.ask([FIRST], KEY);
  t.model.weights = 66;
  assert.equal((await t.ask([SECOND], KEY)).text, "B");
});

Deno.test("a check that spans an update of the server covers no earlier binary answer", async () => {
  using t = speaking();
  await t.job([FIRST, SECOND], 1, KEY);
  await t.pause(61);
  t.delayMs = 5000;
  const check = t.send([FIRST], KEY);
  await t.clock.advance(100);
  t.delayMs = 0;
  await t.post({}, {}, UPDATE);
  await t.finish(check);
  assert.equal(await cachesOf(t, [SECOND], KEY), "miss");
});

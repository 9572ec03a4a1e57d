// Keys that an upstream rejects with status 400.
import assert from "node:assert/strict";
import { CHAT, inputs, KINDS, Traffic } from "../../support/proxy/simulation/warranty_traffic.ts";

const ALL: string[] = inputs(0, 40);
const [FIRST, SECOND] = ALL;
const INVALID_KEY: object = { error: { code: 400, details: [{ reason: "API_KEY_INVALID" }] } };

/** Makes the model answer each request with status 400, and returns a function that ends this. */
function reject({ model }: Traffic, error: object): () => void {
  const { respond } = model;
  model.respond = () => [400, error];
  return () => {
    model.respond = respond;
  };
}

for (const kind of KINDS) {
  Deno.test(`only a 400 that rejects a key ends its hits, for ${kind.name}`, async () => {
    for (const [error, status] of [[INVALID_KEY, 400], [{ error: "too long" }, 200]] as const) {
      using t = new Traffic(kind);
      const [revoked, kept] = [{ "x-goog-api-key": "a" }, { "x-goog-api-key": "b" }];
      for (const headers of [revoked, kept]) await t.ask([FIRST], headers);
      const accept: () => void = reject(t, error);
      await t.ask([SECOND], revoked);
      assert.equal((await t.ask([FIRST], revoked)).status, status);
      assert.equal((await t.ask([FIRST], kept)).cache, "hit");
      accept();
      await t.ask([SECOND], revoked);
      assert.equal((await t.ask([FIRST], revoked)).cache, "hit");
    }
  });
}

Deno.test("Gemini's message alone ends a key's hits, but not an error that quotes it", async () => {
  const cases: [message: string, status: number][] = [
    ["Please pass a valid API key", 400],
    ["API key not valid. Please pass a valid API key.", 400],
    ["API key expired. Please renew the API key.", 400],
    ['Invalid value: "Please pass a valid API key"', 200],
  ];
  for (const [message, status] of cases) {
    using t = new Traffic(CHAT);
    const headers: object = { authorization: "Bearer a" };
    await t.ask([FIRST], headers);
    const error: object = [{ error: { code: 400, message, status: "INVALID_ARGUMENT" } }];
    reject(t, new TextEncoder().encode(JSON.stringify(error, null, 2)));
    await t.ask([SECOND], headers);
    assert.equal((await t.ask([FIRST], headers)).status, status, message);
  }
});

Deno.test("a check in the background ends the hits of a key that it finds rejected", async () => {
  using t = await Traffic.warm(CHAT, ALL);
  await t.stream(ALL, 62, 1);
  let rejectedCount: number = 0;
  t.model.respond = () => {
    rejectedCount++;
    return [400, INVALID_KEY];
  };
  while (rejectedCount === 0) await t.stream(ALL, 1, 1);
  assert.equal(t.last.status, 200);
  assert.equal((await t.ask([FIRST])).status, 400);
});

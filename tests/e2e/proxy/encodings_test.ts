// suite: long
// The model server is asked to compress only for a client that has asked for it.
import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import { CHAT, chat, EMBEDDINGS, startProxy } from "../../support/proxy/proxy_client.ts";
import { FETCH_ENV } from "../../support/proxy/raw_upstream.ts";

/** A client's header, and the upstream's. */
const OFFERS = [["identity", "identity"], ["deflate, gzip", "gzip"], ["*", "gzip,br"]] as const;
const TRANSPORTS = {
  "the native client": {},
  fetch: FETCH_ENV,
};

for (const [name, env] of Object.entries(TRANSPORTS)) {
  Deno.test(`${name} offers the client's encodings, which are in no key`, async () => {
    await using setup = await startProxy({ workers: 1, env });
    const { model, proxy } = setup;
    for (const http1 of [true, false]) {
      using client = Deno.createHttpClient({ http1 });
      const post = async (path: string, body: object, offer: string): Promise<void> => {
        const headers = { "accept-encoding": offer, "content-type": "application/json" };
        const request = { method: "POST", body: JSON.stringify(body), headers, client };
        await (await fetch(proxy.url + path, request)).text();
      };
      for (const [offer, expected] of OFFERS) {
        const text = `${offer} ${http1}`;
        const { length } = model.calls;
        await post("/other", {}, offer);
        await post("/other", {}, offer);
        for (const each of [offer, "br"]) {
          await post(CHAT, chat(text), each);
          await post(EMBEDDINGS, { input: [text] }, each);
        }
        const seen = model.calls.slice(length).map(({ headers }) => headers["accept-encoding"]);
        assert.deepEqual(seen, Array(4).fill(expected));
      }
    }
    const long = Array.from({ length: 200_000 }, (_, index) => index).join();
    model.behave = ({ response }) =>
      response.setHeader("content-encoding", "gzip").end(gzipSync(long));
    for (const offer of ["identity", "br", "gzip"]) {
      const { text } = await proxy.post("/other", {}, { "accept-encoding": offer });
      assert.ok(text === long, `gzip is not decoded after an offer of ${offer}`);
    }
  });
}

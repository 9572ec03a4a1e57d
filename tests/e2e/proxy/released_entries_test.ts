// suite: long
// The entries that earlier releases of the model proxy stored still hit.
import assert from "node:assert/strict";
import { embeddingAnswer } from "../../support/proxy/model_answers.ts";
import { EMBEDDINGS, ProxyClient } from "../../support/proxy/proxy_client.ts";
import {
  RECORDED_HEADERS,
  RECORDED_REQUESTS,
  SECOND_FLAGS,
  SECOND_REQUESTS,
} from "../../support/proxy/recorded_requests.ts";
import { startOnFixture } from "../../support/proxy/released_entries.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const HEADERS = { ...RECORDED_HEADERS, "cache-control": "only-if-cached" };

Deno.test("the entries of 1533e30 still hit", async () => {
  using data = new DataDirectory();
  await using server = await startOnFixture("1533e30", data);
  const proxy = await ProxyClient.of(server);
  for (const [i, [path, body]] of RECORDED_REQUESTS.entries()) {
    const { cache, text } = await proxy.post(path, body, HEADERS);
    assert.equal(cache, "hit", path);
    if (path !== EMBEDDINGS) assert.ok(text.includes(`wörd${i + 1}.2`), text);
    else {
      const { id, data } = JSON.parse(text);
      assert.deepEqual([typeof id, data], ["string", embeddingAnswer(body).data]);
    }
  }
});

Deno.test("the entries of 1d10fb2 still hit, with the same bytes", async () => {
  using data = new DataDirectory();
  await using server = await startOnFixture("1d10fb2", data, SECOND_FLAGS);
  const proxy = await ProxyClient.of(server);
  const answers: string[] = JSON.parse(Deno.readTextFileSync(`${data.path}/answers.json`));
  for (const [i, [path, body]] of SECOND_REQUESTS.entries()) {
    const { cache, text } = await proxy.post(path, body, HEADERS);
    assert.deepEqual([cache, text], ["hit", answers[i]], `${path} ${JSON.stringify(body)}`);
  }
});

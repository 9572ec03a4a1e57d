// suite: long
// Java's default HttpClient, which offers h2c with every request.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { needs } from "../../support/needs.ts";
import { CHAT, chat, startProxy } from "../../support/proxy/proxy_client.ts";

const PROGRAM = fileURLToPath(import.meta.resolve("../../support/proxy/java_client.java"));

Deno.test("Java's HttpClient is answered over HTTP/1.1, and hits", needs("javac"), async () => {
  await using setup = await startProxy();
  const args = [PROGRAM, setup.proxy.url + CHAT, JSON.stringify(chat("a", { stream: true }))];
  const { stdout } = await new Deno.Command("java", { args, stderr: "inherit" }).output();
  assert.deepEqual(
    new TextDecoder().decode(stdout).trim().split(/\r?\n/),
    ["fwd=miss", "hit", "hit"].map((cache) => `HTTP_1_1 200 mayfly; ${cache} true`)
      .concat("HTTP_1_1 403 mayfly; detail=forbidden false"),
  );
  assert.doesNotMatch(Object.keys(setup.model.calls[0].headers).join(), /upgrade|http2/);
});

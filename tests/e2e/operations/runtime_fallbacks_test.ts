// suite: long
// The server reports the internals of Deno that it does without.
import assert from "node:assert/strict";
import { TESTED_VERSION } from "../../../src/runtime/deno_version.ts";
import { needsDeno, needsPlatform } from "../../support/needs.ts";
import { CHAT, chat, startProxy } from "../../support/proxy/proxy_client.ts";

/** Uses the features whose internals are checked late. Returns the fallbacks in INFO and the log. */
async function fallbacksWith(env: Record<string, string>): Promise<string[][]> {
  await using setup = await startProxy({ env });
  using client = Deno.createHttpClient({ http1: false, http2: true });
  const { proxy, server } = setup;
  const api = `http://127.0.0.1:${server.httpPort}/v1`;
  const init = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '["PING"]',
  };
  assert.match(await (await fetch(`${api}/command`, init)).text(), /PONG/);
  await (await fetch(proxy.url, { ...init, client })).text();
  await proxy.post(CHAT, chat("a", { stream: true }));
  await proxy.untilIdle();
  const info = String(await proxy.command("INFO", "server"));
  await server.stop();
  const logged = [...server.output().stderr.matchAll(/runtime fallback "(.+?)"/g)];
  return [
    /^runtime_fallbacks:(.*)/m.exec(info)![1].split(" ").sort(),
    logged.map(([, name]) => name).sort(),
  ];
}

Deno.test(
  "the pinned Deno takes no fallback",
  needsPlatform(Deno.version.deno === TESTED_VERSION, `Deno ${TESTED_VERSION}`),
  async () => assert.deepEqual(await fallbacksWith({}), [["none"], []]),
);

Deno.test(
  "each fallback is in INFO, and once in the log of two workers",
  needsDeno("its internals"),
  async () => {
    const expected = [
      "http-requests",
      "http-responses",
      "http2",
      "keepalive",
      "sockets",
      "text",
      "zstd",
    ];
    assert.deepEqual(await fallbacksWith({ MAYFLY_PUBLIC_RUNTIME: "yes" }), [expected, expected]);
  },
);

// suite: long
// The manual quotes the messages that users really get.
import assert from "node:assert/strict";
import { withStaleHint } from "../../../src/proxy/revalidation/stale_if_error.ts";
import { explanationOf, REASON_KINDS } from "../../../src/telemetry/proxy_reasons.ts";
import { outputPattern, readPage } from "../../support/manual.ts";
import { until } from "../../support/polling.ts";
import { MockModel, sendJson } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  ProxyClient,
  proxyFlags,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { freePort, startServer } from "../../support/servers/server.ts";

function section(heading: string, page = "docs/troubleshooting.md"): string {
  return readPage(page).split(`\n## ${heading}\n`)[1].split("\n## ")[0];
}

/** Checks that the message in each row of a section, after its status if any, is among `texts`. */
function assertQuoted(table: string, texts: readonly string[]): void {
  const rows = [...table.matchAll(/^(?:\| (\d+) )?\| `(.+?)`/gm)];
  assert.notEqual(rows.length, 0);
  for (const [, status = "", message] of rows) {
    assert.match(texts.join("\n"), new RegExp(`^${status}.*${outputPattern(message)[0]}`, "m"));
  }
}

Deno.test("troubleshooting quotes the proxy's reasons for misses", async () => {
  const heading = "The proxy never hits";
  const reasons = [...REASON_KINDS, "header x-shop-call", "field user", "credential authorization"];
  assertQuoted(section(heading), reasons.map((reason) => explanationOf(reason).cause));
  await using setup = await startProxy();
  for (const call of ["1", "2"]) await setup.proxy.post(CHAT, chat("a"), { "x-shop-call": call });
  const line = section(heading).split("```\n")[1];
  await until(line, () => setup.server.output().stderr.includes(line));
});

Deno.test("the proxy's reference quotes its errors", async () => {
  await using model = await MockModel.start();
  model.behave = (call) => sendJson(call, {}, 404);
  const upstreams = proxyFlags(`/doubled=${model.url}/v1,/down=http://127.0.0.1:${freePort()}`);
  await using server = await startServer({ flags: [...upstreams, "--proxy-other-paths", "no"] });
  await using locked = await startProxy({ env: { MAYFLY_PROXY_PASSWORD: "a long test password" } });
  const proxy = await ProxyClient.of(server);
  const answers = await Promise.all([
    locked.proxy.post(CHAT, chat("a")),
    proxy.post(`/doubled${CHAT}`, chat("a"), { origin: "http://page.test" }),
    ...[CHAT, `/doubled${CHAT}`, `/down${CHAT}`, "/doubled/files"]
      .map((path) => proxy.post(path, chat("a"))),
  ]);
  const foreignHost = await proxy.raw("GET /doubled/models HTTP/1.1\r\nhost: name.test");
  assertQuoted(section("Errors", "docs/reference/proxy.md"), [
    ...answers.map(({ status, text }) => `${status} ${text}`),
    foreignHost.slice("HTTP/1.1 ".length).replaceAll("\r\n", " "),
    `502 ${withStaleHint({ kind: "upstreamFailed", message: "" }).message}`,
    // no_harm_test.ts causes this error.
    "502 the model server got this batch in parts",
    // No client on loopback gets this error. proxy_service_test.ts covers it.
    "403 the client is on another machine",
  ]);
});

Deno.test("troubleshooting quotes messages of the disk cache that the source has", () => {
  assertQuoted(
    section("Disk cache"),
    [
      "config/config",
      "disk_cache/demoter",
      "disk_cache/eviction_warnings",
      "engine/memory_admission",
      "protocol/error_replies",
      "startup/disk_cache_startup",
      "startup/disk_cache_warnings",
    ].map((name) => readPage(`src/${name}.ts`)),
  );
});

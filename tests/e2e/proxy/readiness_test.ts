// suite: long
// While the store is unusable, the proxy reports that it is ready, and its clients reach the model.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { ACCESS_FILE_NAME } from "../../../src/persistence/access_file.ts";
import { needs, needsAll, needsLinux, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  ProxyClient,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { NatsServers } from "../../support/servers/nats_servers.ts";
import { freePort, MayflyProcess, RunningServer } from "../../support/servers/server.ts";

async function probe({ httpPort }: RunningServer, path: string): Promise<string> {
  return await fetch(`http://127.0.0.1:${httpPort}${path}`).then(received)
    .then(({ status, text }) => `${status} ${text}`, String);
}

async function untilProbe(server: RunningServer, path: string, pattern: RegExp): Promise<void> {
  await until(`${path} is ${pattern}`, () => probe(server, path), (text) => pattern.test(text));
}

async function assertOnlyProxyIsReady(proxy: ProxyClient): Promise<void> {
  await untilProbe(proxy.server, "/readyz", /^503/);
  assert.equal(await probe(proxy.server, "/readyz/proxy"), '200 {"status":"ready"}');
  const answers = await Promise.all([
    proxy.post(CHAT, chat("whole")),
    proxy.post(CHAT, chat("stream", { stream: true })),
    proxy.post(EMBEDDINGS, { model: "m", input: ["a", "b"] }),
    proxy.post("/other", {}),
  ]);
  for (const { status, isCut, text } of answers) assert.ok(status === 200 && !isCut, text);
  assert.match(await probe(proxy.server, "/readyz"), /^503/);
}

Deno.test(
  "a loading server forwards requests, and finishes them when it is stopped",
  needsAll(needsUnix("a named pipe"), needs("mkfifo")),
  async () => {
    await using model = await MockModel.start();
    using data = new DataDirectory();
    // Loading lasts for as long as nobody writes to this pipe.
    execFileSync("mkfifo", [`${data.path}/${ACCESS_FILE_NAME}`]);
    const [port, httpPort, proxyPort] = [freePort(), freePort(), freePort()];
    const process = new MayflyProcess([
      ...["serve", `--port=${port}`, `--http-port=${httpPort}`, `--proxy-port=${proxyPort}`],
      ...["--workers=2", `--proxy=${model.url}`, "--proxy-model-version=1", ...data.flags("never")],
    ], {});
    await using server = new RunningServer(process, port, httpPort);
    const proxy = new ProxyClient(server, proxyPort);
    await untilProbe(server, "/readyz/proxy", /^200/);
    await assertOnlyProxyIsReady(proxy);
    assert.match(await probe(server, "/readyz"), /loading/);
    const advice = /could not use the store; expected while the server loads/;
    await until("the log names the cause", () => advice.test(process.output().stderr));

    model.reset();
    const release = model.hold();
    const answer = proxy.post(CHAT, chat("last"));
    await until("the model is called", () => model.calls.length === 1);
    const stopped = server.stop();
    await untilProbe(server, "/readyz/proxy", /^503.*stopping/);
    release();
    assert.equal((await answer).status, 200);
    assert.equal(await stopped, 0);
  },
);

Deno.test(
  "the proxy is ready while the WAL cannot be written, and while the model is down",
  needsAll(needsLinux("a limit on file sizes"), needs("prlimit")),
  async () => {
    using data = new DataDirectory();
    await using running = await startProxy({ flags: data.flags("always"), ignoredSignal: "XFSZ" });
    const { model, server, proxy } = running;
    await proxy.post(CHAT, chat("stored"));
    await proxy.untilIdle();
    execFileSync("prlimit", [`--pid=${server.pid}`, "--fsize=1"]);
    assert.equal((await proxy.post(CHAT, chat("fills the disk"))).status, 200);
    await assertOnlyProxyIsReady(proxy);
    await assertOnlyProxyIsReady(proxy);
    const info = String(await proxy.command("INFO", "commandstats"));
    assert.match(
      info,
      /^cmdstat_lease:.*rejected_calls=0,failed_calls=0/m,
      "no lease is left behind",
    );
    assert.equal(await proxy.metric("mayfly_log_failed"), 1);
    await model[Symbol.asyncDispose]();
    assert.equal((await proxy.post(CHAT, chat("new"))).status, 502);
    assert.equal((await proxy.post(CHAT, chat("stored"))).cache, "hit");
    assert.match(await probe(server, "/readyz/proxy"), /^200/);
    await server.kill();
  },
);

Deno.test("the proxy is ready after its node has lost NATS", needs("nats-server"), async () => {
  using data = new DataDirectory();
  await using nats = await NatsServers.start();
  await using running = await startProxy({
    flags: ["--cluster", nats.urls.join(), "--persistence", "on", "--data-dir", data.path],
  });
  const { server, proxy } = running;
  await untilProbe(server, "/readyz", /^200/);
  await nats.kill();
  assert.equal((await proxy.post(CHAT, chat("before the node notices"))).status, 200);
  await assertOnlyProxyIsReady(proxy);
  await server.kill();
});

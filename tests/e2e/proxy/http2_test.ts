// suite: long
// The proxy's port with HTTP/2 and TLS. It is repeated on each I/O back end.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { needs } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { EVENT_HEADERS } from "../../support/proxy/mock_model.ts";
import { CHAT, chat, proxySteps, received, startProxy } from "../../support/proxy/proxy_client.ts";
import { RawServer } from "../../support/proxy/raw_upstream.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";

const ORIGIN = "https://page.example";

async function startWith(scheme: string, folder: string, env: Record<string, string> = {}) {
  await makeCertificates(folder);
  const files = [`--tls-cert-file=${folder}/cert.pem`, `--tls-key-file=${folder}/key.pem`];
  const tls = scheme === "https" ? ["--proxy-tls", ...files] : [];
  return await startProxy({ flags: ["--http-cors", ORIGIN, ...tls], env });
}

function clientOf(folder: string, http2: boolean): Deno.HttpClient {
  const caCerts = [Deno.readTextFileSync(`${folder}/ca.pem`)];
  return Deno.createHttpClient({ caCerts, http1: !http2, http2 });
}

for (const [scheme, version] of [["http", "2"], ["https", "2"], ["https", "1.1"]]) {
  Deno.test(`a client of HTTP/${version} over ${scheme}`, needs("openssl"), async (t) => {
    using folder = new DataDirectory();
    await using setup = await startWith(scheme, folder.path);
    using client = clientOf(folder.path, version === "2");
    const { model, proxy, server } = setup;
    const open = (path: string, body: BodyInit, signal: AbortSignal | null = null) => {
      const init = { method: "POST", headers: { origin: ORIGIN }, body, client, signal };
      return fetch(`${scheme}://127.0.0.1:${proxy.port}${path}`, init);
    };
    const ask = (text: string) => open(CHAT, JSON.stringify(chat(text))).then(received);
    await proxySteps(t, setup, {
      async "hits with many requests at once"() {
        const texts = Array.from({ length: 40 }, (_, i) => `${i}`);
        const misses = await Promise.all(texts.map(ask));
        const hits = await Promise.all(texts.map(ask));
        assert.deepEqual(hits.map((it) => it.cache + it.text), misses.map((it) => `hit${it.text}`));
        assert.equal(hits[0].headers.get("access-control-allow-origin"), ORIGIN);
      },
      async "sends and receives long bodies"() {
        model.behave = ({ body, response }) => response.end(body);
        const text = Array.from({ length: 1e6 }, (_, i) => i).join();
        for (const body of [text, new Blob([text]).stream()]) {
          assert.ok(await (await open("/other", body)).text() === text);
        }
      },
      async "is seen to leave"() {
        model.behave = () => {};
        for (const body of ["a", new Blob(["a"]).stream()]) {
          const leaving = new AbortController();
          const answer = open("/other", body, leaving.signal);
          const call = await until("a call", () => model.calls.pop());
          leaving.abort();
          await assert.rejects(answer);
          await call.closed;
        }
      },
      async "is seen to disconnect, before and during a stream"() {
        for (const hasBegun of [false, true]) {
          model.behave = ({ response }) => hasBegun && response.write("a");
          using relay = await new RawServer().listen(`${scheme}://127.0.0.1`);
          const inner = connect(proxy.port, "127.0.0.1").on("error", () => {});
          relay.listener.on("connection", (socket) => socket.pipe(inner).pipe(socket));
          const answer = fetch(`${relay.url}/other`, { client });
          const call = await until("a call", () => model.calls.pop());
          if (hasBegun) await answer;
          inner.destroy();
          await call.closed;
          relay.peers[0].socket.destroy();
          await assert.rejects(answer.then((response) => response.text()));
        }
      },
      async "sees that a stream has broken"() {
        model.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write("a");
        const response = await open("/other", "");
        model.calls[0].response.destroy();
        assert.ok((await received(response)).isCut);
      },
    });
    await t.step("gets its answer while the server drains", async () => {
      model.reset();
      const release = model.hold();
      const answer = ask("last");
      await until("a call", () => model.calls.length === 1);
      await assert.rejects(proxy.command("SHUTDOWN"));
      await server.untilLogged(/for 1 proxy answer/);
      release();
      assert.equal((await answer).cache, "fwd=miss; stored");
      assert.equal(await server.exit(60_000), 0);
    });
    assert.doesNotMatch(server.output().stderr, /WARNING(?!.*: the upstream)|ERROR/);
  });
}

for (const os of new Set([Deno.build.os, "darwin"])) {
  Deno.test(`a new certificate interrupts no answer, as on ${os}`, needs("openssl"), async () => {
    using folder = new DataDirectory();
    const env = { MAYFLY_TEST_PLATFORM: `${os}-${Deno.build.arch}`, MAYFLY_IO: "auto" };
    await using setup = await startWith("https", folder.path, env);
    const { model, proxy } = setup;
    const ask = async (http2: boolean) => {
      using client = clientOf(folder.path, http2);
      const response = await fetch(`https://127.0.0.1:${proxy.port}/other`, { client });
      return (await received(response)).status;
    };
    const release = model.hold();
    const running = Promise.all([ask(false), ask(true)]);
    await until("both calls", () => model.calls.length === 2);
    model.reset();
    // The authority is new too, so a client now accepts only the new certificate.
    await makeCertificates(folder.path);
    for (const http2 of [false, true]) await until("the renewal", () => ask(http2).catch(() => 0));
    release();
    assert.deepEqual(await running, [200, 200]);
  });
}

Deno.test("a method in lower case is admitted and forwarded in upper case", async () => {
  await using setup = await startProxy({ flags: ["--proxy-other-paths", "no"] });
  const session = connectHttp2(setup.proxy.url);
  const stream = session.request({ ":method": "post", ":path": CHAT });
  const [headers] = await once(stream.end(JSON.stringify(chat("a"))), "response");
  await once(stream.resume(), "end");
  await new Promise<void>((resolve) => session.close(resolve));
  assert.match(headers["cache-status"], /fwd=miss/);
  assert.equal(headers[":status"], 200);
});

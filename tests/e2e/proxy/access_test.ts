// Who may use the model proxy, where its requests go, and its own errors.
import assert from "node:assert/strict";
import { needs } from "../../support/needs.ts";
import {
  CHAT,
  chat,
  ProxyClient,
  proxyFlags,
  proxySteps,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { freePort, runMayfly, startServer } from "../../support/servers/server.ts";

Deno.test("the proxy checks and routes requests", async (t) => {
  await using other = await MockModel.start();
  const port = freePort(), closedPort = freePort(), origin = "https://app.example.org";
  await using setup = await startProxy({
    flags: [
      ...["--proxy-port", `${port}`, "--http-cors", origin],
      ...["--proxy", `/other=${other.url}/base/v1/`],
      ...["--proxy", `/other/loop=http://127.0.0.1:${port}/other/loop`],
      ...["--proxy", `/closed=http://127.0.0.1:${closedPort}`],
    ],
  });
  const { model, proxy, server } = setup;
  const statusOf = async (line: string, headers = "host: localhost") =>
    Number((await proxy.raw(`${line} HTTP/1.1\r\n${headers}`)).split(" ")[1]);
  await proxySteps(t, setup, {
    async "the longest prefix of whole segments selects the upstream, which is part of the key"() {
      await proxy.post("/other/chat/completions", chat("a"));
      await proxy.post("/otherwise", {});
      assert.equal((await proxy.post(CHAT, chat("a"))).cache, "fwd=miss; stored");
      assert.deepEqual(other.calls.map(({ url }) => url), ["/base/v1/chat/completions"]);
      assert.deepEqual(model.calls.map(({ url }) => url), ["/otherwise", CHAT]);
      const { stderr } = server.output();
      assert.ok(stderr.includes(`base_url ${proxy.url}/v1 leads to ${model.url}/v1\n`), stderr);
      assert.ok(stderr.includes(`base_url ${proxy.url}/other leads to ${other.url}/base/v1\n`));
    },

    async "no path or request line leaves the upstream's path"() {
      for (
        const path of ["/..", "/./a", "/%2e%2E/a", "/.%2e", "/a\\..\\b", "/a%2f..%5cb", "/a#/b"]
      ) {
        assert.equal(await statusOf(`GET /other${path}`), 400, path);
      }
      other.reset();
      assert.equal(await statusOf(`GET ${other.url}/a..b/.c?x=/../`), 200);
      assert.equal(await statusOf(`GET //${other.url.slice(7)}/a`), 200);
      assert.deepEqual([other.calls.length, model.calls[0].url], [0, "/a..b/.c?x=/../"]);
    },

    async "hop-by-hop headers are not forwarded"() {
      await statusOf("GET /a", "host: localhost\r\nconnection: x-own\r\nx-own: 1\r\nte: trailers");
      const { host, via, te, "x-own": own } = model.calls[0].headers;
      assert.deepEqual([`http://${host}`, te, own], [model.url, undefined, undefined]);
      assert.match(via!, /^1\.1 mayfly-\w+$/);
    },

    async "unknown host names and foreign pages are refused, even with a password"() {
      await proxy.command("ACL", "SETUSER", "someone", "on", ">secret");
      assert.equal(await statusOf("GET /a", "host: rebound.example.org"), 403);
      for (const header of ["origin: https://evil.example.org", "sec-fetch-site: cross-site"]) {
        assert.equal(await statusOf("GET /a", `host: localhost\r\n${header}`), 403);
      }
      assert.equal(model.calls.length, 0);
      await proxy.command("CONFIG", "SET", "protected-mode", "no");
      assert.equal(await statusOf("GET /a", "host: cache.example.org"), 200);
    },

    async "a page of an allowed origin may call the proxy"() {
      const asks =
        "access-control-request-method: POST\r\naccess-control-request-headers: x-api-key";
      const preflight = await proxy.raw(
        `OPTIONS /a HTTP/1.1\r\nhost: localhost\r\norigin: ${origin}\r\n${asks}`,
      );
      assert.match(preflight, /^HTTP\/1.1 204.*allow-headers: x-api-key/s);
      const { headers } = await proxy.post(CHAT, chat("a"), { origin });
      assert.equal(headers.get("access-control-allow-origin"), origin);
    },

    async "WebSocket, a loop and an unreachable upstream get errors that the SDKs parse"() {
      assert.equal(
        await statusOf("GET /v1/realtime", "host: localhost\r\nupgrade: websocket"),
        426,
      );
      const cases = [["/other/loop", 508, /has returned/], ["/closed", 502, /refused/]] as const;
      for (const [prefix, expected, message] of cases) {
        for (
          const [path, body] of [
            [CHAT, chat("a")],
            ["/embeddings", { input: "a" }],
            ["/a", {}],
          ] as const
        ) {
          const { status, text } = await proxy.post(`${prefix}${path}?key=secret`, body);
          const { type, error } = JSON.parse(text);
          assert.deepEqual([status, type, typeof error.type], [expected, "error", "string"]);
          assert.match(error.message, message);
          assert.doesNotMatch(text, /secret/);
        }
      }
    },

    async "an upload that breaks off reaches no model"() {
      for (const length of [100, 1_000_000]) {
        const connection = await Deno.connect({ hostname: "127.0.0.1", port });
        const head =
          `POST ${CHAT} HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${length}\r\n\r\n`;
        await connection.write(new TextEncoder().encode(`${head}{"temperature":0}`));
        await connection.closeWrite();
        await new Response(connection.readable).text();
      }
      assert.equal(model.calls.length, 0);
    },
  });
  assert.doesNotMatch(server.output().stderr, /secret|WARNING(?!.*: the upstream)/);
});

Deno.test("the proxy's port and its upstreams can use TLS", needs("openssl"), async () => {
  using folder = new DataDirectory();
  await makeCertificates(folder.path);
  const files = [
    "--tls-cert-file",
    `${folder.path}/cert.pem`,
    "--tls-key-file",
    `${folder.path}/key.pem`,
  ];
  await using setup = await startProxy({ flags: ["--proxy-tls", ...files] });
  using client = Deno.createHttpClient({
    caCerts: [Deno.readTextFileSync(`${folder.path}/ca.pem`)],
  });
  for (const expected of ["fwd=miss", "hit"]) {
    const body = JSON.stringify(chat("a", { stream: true }));
    const response = await fetch(`https://127.0.0.1:${setup.proxy.port}${CHAT}`, {
      method: "POST",
      body,
      client,
    });
    assert.equal(response.headers.get("cache-status")!.split("; key=")[0], `mayfly; ${expected}`);
    assert.match(await response.text(), /\[DONE\]/);
  }

  // That port also serves as an HTTPS upstream, which works only if its certificate is trusted.
  const flags = proxyFlags(`https://127.0.0.1:${setup.proxy.port}`);
  for (const [env, status] of [[{ DENO_CERT: `${folder.path}/ca.pem` }, 200], [{}, 502]] as const) {
    await using server = await startServer({ workers: 1, flags, env });
    assert.equal((await (await ProxyClient.of(server)).post(CHAT, chat("b"))).status, status);
  }
});

Deno.test("an upstream with a password is refused, and the error does not repeat it", async () => {
  const { code, stderr } = await runMayfly(["serve", "--proxy", "http://user:hunter2@127.0.0.1:1"]);
  assert.equal(code, 2);
  assert.match(stderr, /--proxy must be a URL .* has credentials/);
  assert.doesNotMatch(stderr, /hunter2/);
});

Deno.test("the log hides a key in an upstream's path", async () => {
  await using gateway = Deno.serve(
    { hostname: "127.0.0.1", port: 0, onListen() {} },
    () => new Response(null, { status: 404 }),
  );
  const origin = `http://127.0.0.1:${gateway.addr.port}`;
  await using setup = await startProxy({
    flags: ["--proxy", `/keyed=${origin}/gw/K3y0fTheGateway`, "--proxy-ollama", "/keyed"],
  });
  const { proxy, server } = setup;
  await proxy.post(`/keyed${CHAT}`, chat("a"));
  await server.untilLogged(/cannot notice changed models: \S+\/gw\/…\/api\/tags/);
  await proxy.command("MODELVERSION", "1", "/keyed");
  await proxy.command("MODELVERSION", "2", "/keyed");
  await server.untilLogged(/at \S+\/gw\/… is now "2"/);
  const { stderr } = server.output();
  assert.ok(stderr.includes(`leads to ${origin}/gw/…`), stderr);
  assert.doesNotMatch(stderr, /K3y0fTheGateway/);
});

// suite: long
// The model proxy's connections to an upstream that hangs, sends slowly or accepts nobody.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { ABANDONED_AFTER_MS } from "../../../src/proxy/resources/proxy_limits.ts";
import { needs, needsAll, needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { checkHungCalls } from "../../support/proxy/hung_calls.ts";
import { embeddingAnswer, wholeAnswer } from "../../support/proxy/model_answers.ts";
import {
  CHAT,
  chat,
  EMBEDDINGS,
  ProxyClient,
  proxyFlags,
  proxySteps,
  received,
  startProxy,
} from "../../support/proxy/proxy_client.ts";
import { makeCertificates } from "../../support/servers/certificates.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { startServer } from "../../support/servers/server.ts";

Deno.test("a call that hangs captures no retry, also at full memory", async () => {
  await using setup = await startProxy({ flags: ["--maxmemory", "32mb"] });
  const fill =
    "for i = 1, 1000 do redis.call('SET', ARGV[1] .. i, string.rep('x', 4000), 'EX', 3600) end";
  for (let i = 0; i < 12; i++) await setup.proxy.command("EVAL", fill, "0", `${i}:`);
  assert.match(String(await setup.proxy.command("INFO", "stats")), /^evicted_keys:[1-9]/m);
  await checkHungCalls(setup.model, setup.proxy);
  await setup.proxy.untilIdle();
  assert.doesNotMatch(setup.server.output().stderr, /WARNING(?!.*: the upstream)|ERROR/);
});

for (const isPublic of [false, true]) {
  const title = isPublic ? "without the C library" : "with the native loop";
  Deno.test(
    `a client whose body came after its headers is seen to leave ${title}`,
    async () => {
      await using setup = await startProxy({
        env: isPublic ? { MAYFLY_PUBLIC_RUNTIME: "yes" } : {},
      });
      const { model, proxy } = setup;
      model.behave = () => {};
      const requests = [[CHAT, chat("a")], [EMBEDDINGS, { input: "a" }], ["/other", {}]] as const;
      await Promise.all(requests.map(async ([path, json]) => {
        const body = JSON.stringify(json),
          calls = () => model.calls.filter(({ url }) => url === path);
        const send = async () => {
          const socket = await Deno.connect({ hostname: "127.0.0.1", port: proxy.port });
          const head = `POST ${path} HTTP/1.1\r\nhost: localhost\r\nexpect: 100-continue\r\n` +
            `content-length: ${body.length}\r\n\r\n`;
          await socket.write(new TextEncoder().encode(head));
          await socket.read(new Uint8Array(100));
          await socket.write(new TextEncoder().encode(body));
          return socket;
        };
        const first = await send(), hung = await until("a call", () => calls()[0]);
        first.close();
        if (path === "/other") return await hung.closed;
        await sleep(ABANDONED_AFTER_MS);
        using _retry = await send();
        await model.answer(await until("another call", () => calls()[1]));
      }));
    },
  );
}

Deno.test("a client sees the progress of a slow answer", async (t) => {
  await using setup = await startProxy();
  const { model, proxy } = setup, input = ["a", "b", "a"];
  const cases = [
    [CHAT, chat("a"), () => wholeAnswer("chat/completions", "id", ["a"])],
    [EMBEDDINGS, { input }, embeddingAnswer],
  ] as const;
  /** Sends only the headers, and then a byte whenever the client waits for one. */
  const startSlowly = async (path: string, body: object) => {
    model.behave = ({ response }) =>
      response.writeHead(200, { "content-type": "application/json" }).flushHeaders();
    const response = await proxy.open(path, body), call = model.calls.at(-1)!;
    const reader = response.body!.getReader();
    for (let i = 0; i < 3; i++) {
      const sending = setInterval(() => call.response.write("\n"), 20);
      assert.match(new TextDecoder().decode((await reader.read()).value), /^\s+$/);
      clearInterval(sending);
    }
    reader.releaseLock();
    return { response, call };
  };
  await proxySteps(t, setup, {
    async "and the answer is still stored"() {
      await proxy.post(EMBEDDINGS, { input: "b" });
      for (const [path, body, answerTo] of cases) {
        const { response, call } = await startSlowly(path, body);
        call.response.end(JSON.stringify(answerTo(call.json)));
        const { id, data } = JSON.parse((await received(response)).text);
        assert.deepEqual(id ?? data, path === CHAT ? "id" : embeddingAnswer({ input }).data);
        assert.equal((await proxy.post(path, body)).cache, "hit");
      }
    },

    async "and its connection is aborted if the upstream's is"() {
      for (const [path, body] of cases) {
        const { response, call } = await startSlowly(path, body);
        call.response.destroy();
        assert.ok((await received(response)).isCut);
      }
    },

    async "and a batch whose client has left meanwhile stores the right vectors"() {
      await proxy.post(EMBEDDINGS, { input: "b" });
      const { response, call } = await startSlowly(EMBEDDINGS, { input });
      await response.body!.cancel();
      call.response.end(JSON.stringify(embeddingAnswer(call.json)));
      const { text } = await proxy.post(EMBEDDINGS, { input });
      assert.deepEqual(
        [JSON.parse(text).data, model.calls.length],
        [embeddingAnswer({ input }).data, 2],
      );
    },
  });
});

Deno.test(
  "each call to an HTTPS upstream has a connection of its own",
  needs("openssl"),
  async () => {
    using folder = new DataDirectory();
    await makeCertificates(folder.path);
    const read = (name: string) => Deno.readTextFileSync(`${folder.path}/${name}.pem`);
    const ports = new Set<number>(), all = Promise.withResolvers<void>(), count = 300;
    let arrived = 0;
    // This server offers HTTP/2.
    await using upstream = Deno.serve(
      { hostname: "127.0.0.1", port: 0, cert: read("cert"), key: read("key"), onListen() {} },
      async (request, { remoteAddr }) => {
        if (request.method === "GET") return new Response();
        ports.add(remoteAddr.port);
        arrived++;
        await all.promise;
        return Response.json(wholeAnswer("chat/completions", "id", ["a"]));
      },
    );
    await using server = await startServer({
      workers: 1,
      flags: proxyFlags(`https://127.0.0.1:${upstream.addr.port}`),
      env: { DENO_CERT: `${folder.path}/ca.pem` },
    });
    const proxy = await ProxyClient.of(server);
    await (await fetch(`${proxy.url}/v1/models`)).bytes();
    const answers = Array.from({ length: count }, (_, i) => proxy.post(CHAT, chat(`${i}`)));
    await until("all calls run", () => arrived === count).finally(all.resolve);
    for (const { status } of await Promise.all(answers)) assert.equal(status, 200);
    assert.equal(ports.size, count);
  },
);

/** Listens, fills its own backlog, and never accepts. The kernel then drops each SYN. */
const FULL_LISTENER = `
import os, socket, sys
server = socket.create_server(("127.0.0.1", 0), backlog=0)
queued = socket.create_connection(server.getsockname())
# One write, because the reader closes the pipe after its first read.
os.write(1, b"%d" % server.getsockname()[1])
sys.stdin.read()`;

Deno.test(
  "a connection that does not open times out, and a slow call beside it does not",
  needsAll(needsLinux("the state of sockets"), needs("python3")),
  async () => {
    const options = { args: ["-c", FULL_LISTENER], stdin: "piped", stdout: "piped" } as const;
    await using listener = new Deno.Command("python3", options).spawn();
    const output = listener.stdout.getReader();
    const port = Number(new TextDecoder().decode((await output.read()).value));
    await output.cancel();
    // The kernel accepts this listener's connections, but nobody answers their TLS handshake.
    using frozen = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    await using setup = await startProxy({
      flags: [
        ...["--proxy", `/full=http://127.0.0.1:${port}`],
        ...["--proxy", `/frozen=https://127.0.0.1:${frozen.addr.port}`],
        ...["--proxy-connect-timeout", "1s"],
      ],
    });
    const { model, proxy } = setup, release = model.hold(), slow = proxy.post(CHAT, chat("slow"));
    await until("a call", () => model.calls[0]);
    // The requests start in every phase of the checks' interval.
    const answers = Array.from({ length: 60 }, async (_, i) => {
      await sleep(i * 20);
      const path = ["/full", "/frozen"][i % 2] + [CHAT, EMBEDDINGS, "/other"][i % 3];
      return await proxy.post(path, chat("a", { input: `${i}` }));
    });
    for (const { status, text, cache } of await Promise.all(answers)) {
      assert.equal(status, 504, text);
      assert.match(text, /accepted no connection within --proxy-connect-timeout/);
      assert.match(cache, /detail=upstream-timeout/);
    }
    release();
    assert.equal((await slow).cache, "fwd=miss; stored");
    await listener.stdin.close();
  },
);

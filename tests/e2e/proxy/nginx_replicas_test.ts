// suite: long
// deploy/nginx.models.conf, between the proxy and two replicas of a simulated model.
import assert from "node:assert/strict";
import { readPage } from "../../support/manual.ts";
import { needs, needsAll, needsUnix } from "../../support/needs.ts";
import { EVENT_HEADERS, MockModel } from "../../support/proxy/mock_model.ts";
import { CHAT, chat, ProxyClient, proxyFlags } from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { freePort, startServer } from "../../support/servers/server.ts";
import { startNginx } from "../../support/servers/nginx.ts";

/** Returns the configuration, in which `ports` replace 8000, 8001 and 8002. */
function recipeWith(ports: readonly unknown[]): string {
  return readPage("deploy/nginx.models.conf")
    .replace(/:800(\d)/g, (_, number) => `:${ports[number]}`);
}

Deno.test(
  "replicas behind nginx share the misses and one cache, stream, and cover for each other",
  needsAll(needsUnix("a POSIX shell"), needs("nginx")),
  async () => {
    await using first = await MockModel.start();
    await using second = await MockModel.start();
    using folder = new DataDirectory();
    const port = freePort();
    const replicaPorts = [first, second].map(({ url }) => new URL(url).port);
    await using _nginx = await startNginx(folder.path, recipeWith([port, ...replicaPorts]));
    await using server = await startServer({ flags: proxyFlags(`http://127.0.0.1:${port}`) });
    const proxy = await ProxyClient.of(server);

    // One prompt exceeds nginx's default limit of 1 MB.
    for (const expected of ["fwd=miss; stored", "hit"]) {
      for (const prompt of ["a", "b", "c", "d".repeat(1_100_000)]) {
        assert.equal((await proxy.post(CHAT, chat(prompt))).cache, expected);
      }
    }
    assert.deepEqual([first.calls.length, second.calls.length], [2, 2]);

    await second[Symbol.asyncDispose]();
    for (const prompt of ["e", "f"]) {
      assert.equal((await proxy.post(CHAT, chat(prompt))).cache, "fwd=miss; stored");
    }

    // The model never ends this stream, so a buffer would keep its first event.
    first.behave = ({ response }) => response.writeHead(200, EVENT_HEADERS).write("data: {}\n\n");
    const { body } = await proxy.open(CHAT, chat("g", { stream: true }));
    const reader = body!.getReader();
    assert.equal(new TextDecoder().decode((await reader.read()).value), "data: {}\n\n");
    await reader.cancel();
    await server.kill();
  },
);

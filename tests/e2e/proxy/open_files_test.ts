// suite: long
// Model calls keep to their share of the file descriptors.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { needsLinux, needsUnix } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { MockModel } from "../../support/proxy/mock_model.ts";
import { CHAT, chat, type Received, startProxy } from "../../support/proxy/proxy_client.ts";

const SHORTAGE = /too few file descriptors/;

for (const [name, env] of Object.entries({ native: {}, public: { MAYFLY_PUBLIC_RUNTIME: "1" } })) {
  Deno.test(
    `model calls leave descriptors for RESP clients, with the ${name} runtime`,
    needsUnix("ulimit"),
    async () => {
      await using running = await startProxy({ openFilesMax: 1024, env });
      const { model, server, proxy } = running, release = model.hold();
      const answers: Promise<Received>[] = [], refused: Received[] = [];
      while (refused.length === 0) {
        for (let i = 0; i < 20; i++) {
          const answer = proxy.post(CHAT, chat(`${answers.length}`));
          answers.push(answer);
          void answer.then((received) => received.status === 200 || refused.push(received));
        }
        await until(
          "all have arrived",
          () => model.calls.length + refused.length === answers.length,
        );
      }
      assert.equal(refused[0].status, 503);
      assert.match(refused[0].text, SHORTAGE);
      assert.ok(model.calls.length >= 200, `${model.calls.length} calls`);

      using clients = new DisposableStack();
      for (let i = 0; i < 150; i++) {
        const client = clients.use(await connect(server.port));
        assert.equal(plain(await client.command("EVAL", "return 'a'", "0")), "a");
      }
      release();
      const served = (await Promise.all(answers)).filter(({ status }) => status === 200);
      assert.equal(served.length, model.calls.length);
      await until("a request fits", async () => (await proxy.post(CHAT, chat("a"))).status === 200);
    },
  );
}

Deno.test(
  "idle connections count against the proxy's descriptors",
  needsLinux("/proc"),
  async () => {
    await using running = await startProxy({ openFilesMax: 256, workers: 1 });
    const { server, proxy } = running;
    const openFiles = () => [...Deno.readDirSync(`/proc/${server.pid}/fd`)].length;
    {
      using idle = new DisposableStack();
      for (let count = openFiles(); count < 216; count++) {
        idle.use(await Deno.connect({ hostname: "127.0.0.1", port: proxy.port }));
      }
      assert.match((await proxy.post(CHAT, chat("a"))).text, SHORTAGE);
    }
    await until("a request fits", async () => (await proxy.post(CHAT, chat("a"))).status === 200);
  },
);

Deno.test(
  "idle connections to one upstream give way to calls to another",
  needsUnix("ulimit"),
  async () => {
    await using other = await MockModel.start();
    const flags = [`--proxy=/other=${other.url}`];
    await using running = await startProxy({ openFilesMax: 256, workers: 1, flags });
    /** Starts calls until one is refused, then ends them. Returns how many ran at once. */
    const fill = async (model: MockModel, path: string): Promise<number> => {
      const streams: Response[] = [];
      model.behave = ({ response }) => response.write("a");
      do streams.push(await fetch(running.proxy.url + path)); while (streams.at(-1)!.ok);
      for (const { response } of model.calls) response.end();
      assert.match((await Promise.all(streams.map((each) => each.text()))).at(-1)!, SHORTAGE);
      return model.calls.length;
    };
    const count = await fill(running.model, "/a");
    assert.equal(await fill(other, "/other/a"), count);
  },
);

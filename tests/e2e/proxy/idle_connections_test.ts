// suite: long, alone
// The memory of the proxy's idle connections, beside those of `Deno.serve` on the API's port.
import assert from "node:assert/strict";
import { countSpareFiles } from "../../../src/runtime/file_table.ts";
import { needsPlatform } from "../../support/needs.ts";
import { CHAT, chat, startProxy } from "../../support/proxy/proxy_client.ts";
import { sized } from "../../support/proxy/raw_upstream.ts";

const COUNT = 10_000;
const FILES = COUNT + 1000;
const NEED = needsPlatform(countSpareFiles(FILES) === FILES, `${FILES} open files`);

async function growthBytes(isProxy: boolean): Promise<number> {
  await using setup = await startProxy({ workers: 1 });
  using connections = new DisposableStack();
  const { proxy, server } = setup;
  const address = { hostname: "127.0.0.1", port: isProxy ? proxy.port : server.httpPort };
  const head = `${isProxy ? `POST ${CHAT}` : "PUT /v1/keys/a"} HTTP/1.1\r\nhost: localhost\r\n`;
  const request = new TextEncoder().encode(head + sized(JSON.stringify(chat("a"))));
  const buffer = new Uint8Array(4096);
  const residentAfter = async (count: number) => {
    for (let i = 0; i < count; i++) {
      const conn = connections.use(await Deno.connect(address));
      await conn.write(request);
      await conn.read(buffer);
      assert.equal(String.fromCharCode(...buffer.subarray(0, 11)), "HTTP/1.1 20");
    }
    return Number(/used_memory_rss:(\d+)/.exec(String(await proxy.command("INFO", "memory")))![1]);
  };
  const before = await residentAfter(1);
  return await residentAfter(COUNT) - before;
}

Deno.test("10,000 idle connections take no more memory than on Deno.serve", NEED, async () => {
  const own = await growthBytes(true);
  const reference = await growthBytes(false);
  assert.ok(own <= reference, `${own} bytes, against ${reference}`);
});

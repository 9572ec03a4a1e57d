// suite: long
// The choice of the I/O back end, and the spread of connections over workers.
import assert from "node:assert/strict";
import { LIBC_PATHS } from "../../../src/runtime/libc.ts";
import { needsLinux } from "../../support/needs.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { serverPermissions } from "../../../tools/build/runtime_flags.ts";
import { findOtherBackends } from "../../../tools/gate/other_backends.ts";
import { until } from "../../support/polling.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { readInfo, untilInfo } from "../../support/servers/server_numbers.ts";

async function backendOf(client: RespClient): Promise<string | undefined> {
  return /multiplexing_api:(\w+)/.exec(String(plain(await client.command("INFO", "server"))))?.[1];
}

Deno.test("the serve task grants FFI for the C library only", () => {
  assert.deepEqual(serverPermissions().ffi, LIBC_PATHS);
});

Deno.test("INFO and the log name the back end", needsLinux("epoll"), async () => {
  const auto = findOtherBackends().includes("epoll") ? "uring" : "epoll";
  for (const [io, expected] of Object.entries({ auto, epoll: "epoll", runtime: "runtime" })) {
    await using server = await startServer({ flags: ["--io", io] });
    using client = await connect(server.port);
    const name = await backendOf(client);
    assert.equal(name, expected);
    await until(
      "the line",
      () => server.output().stderr,
      (text) => text.includes(`back end: ${name}`),
    );
  }
});

Deno.test("without native I/O, auto uses the runtime and an explicit choice stops the start", async () => {
  const env = { MAYFLY_TEST_PLATFORM: "darwin-x86_64" };
  await using server = await startServer({ env, flags: ["--io", "auto"] });
  using client = await connect(server.port);
  assert.equal(await backendOf(client), "runtime");
  const args = ["serve", "--io", "uring", "--port", "0", "--persistence", "off"];
  const { code, stderr } = await runMayfly(args, { env });
  assert.equal(code, 1);
  assert.match(stderr, /--io uring is not available: darwin-x86_64 is not supported/);
});

Deno.test(
  "a pool of connections is spread evenly over the workers",
  needsLinux("epoll"),
  async () => {
    await using server = await startServer({ workers: 4, flags: ["--io", "auto"] });
    const clients: RespClient[] = [];
    for (let i = 0; i < 12; i++) {
      clients.push(await connect(server.port));
      assert.equal(plain(await clients[i].command("SET", `key:${i}`, `${i}`)), "+OK");
      await untilInfo(clients[0], "connected_clients", i + 1);
    }
    const info = await readInfo(clients[0]);
    assert.deepEqual([0, 1, 2, 3].map((i) => info.number(`worker${i}_clients`)), [3, 3, 3, 3]);
    const list = String(plain(await clients[0].command("CLIENT", "LIST")));
    assert.equal(new Set(list.match(/ addr=127\.0\.0\.1:\d+/g)).size, 12);
    for (const client of clients) client.close();
  },
);

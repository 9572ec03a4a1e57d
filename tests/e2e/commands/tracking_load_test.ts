// suite: long
// Client-side caching with a full table, and the order of invalidations under load.
import assert from "node:assert/strict";
import { joinBytes } from "../../../src/bytes/piecewise_bytes.ts";
import { EnginePath } from "../../support/engine/engine_path.ts";
import { ParkingClient } from "../../support/engine/parking_client.ts";
import { connect, encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { readInfo } from "../../support/servers/server_numbers.ts";
import { CachingClient, decoder, settled } from "./tracking_setup.ts";
import { sharedServer } from "../../support/servers/shared_server.ts";

Deno.test("tracking-table-max-keys invalidates the keys that it drops", async () => {
  await using server = await startServer({ workers: 2 });
  using asker = await connect(server.port);
  await asker.command("CONFIG", "SET", "tracking-table-max-keys", "1000");
  const clients = await Promise.all(
    Array.from({ length: 4 }, () => CachingClient.open(server.port)),
  );
  for (const [i, client] of clients.entries()) {
    for (let key = 0; key < 1000; key++) await client.get(`${i}:${key}`);
  }
  const info = await readInfo(asker);
  assert.equal(info.number("tracking_clients"), clients.length);
  const kept = info.number("tracking_total_keys");
  // Every so many reads some hundred are evicted at once.
  assert.ok(kept >= 700 && kept <= 1300, `${kept} keys`);
  await until(
    "what is given up is told",
    () => Promise.resolve(clients.reduce((sum, client) => sum + client.copies.size, 0)),
    (copies) => copies <= kept,
  );
  for (let key = 0; key < 1000; key += 7) await asker.command("SET", `2:${key}`, "new");
  await settled(server, clients);
  for (const client of clients) client.close();
  await until(
    "nobody keeps copies",
    async () => (await readInfo(asker)).number("tracking_clients"),
    (count) => count === 0,
  );
});

Deno.test("the invalidation for a client's own write is sent with the reply", async () => {
  const invalidation = ">2\r\n$10\r\ninvalidate\r\n", ofKey = `${invalidation}*1\r\n$1\r\nk\r\n`;
  const writes = [
    ["SET k v", `+OK\r\n${ofKey}`],
    ["MULTI\r\nSET k v\r\nEXEC", `+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n${ofKey}`],
    ["FLUSHALL", `+OK\r\n${invalidation}_\r\n`],
  ];
  for (const mode of ["", " BCAST"]) {
    // A new server, because the last flush's invalidation may still be on its way to another worker.
    await using server = await sharedServer({ workers: 2 });
    using conn = await Deno.connect({ hostname: "127.0.0.1", port: server.port });
    const buffer = new Uint8Array(4096);
    const readOnce = async () => decoder.decode(buffer.subarray(0, (await conn.read(buffer))!));
    const ask = async (lines: string) => {
      const requests = lines.split("\r\n").map((line) => encodeCommand(line.split(" ")));
      await conn.write(joinBytes(requests));
      return await readOnce();
    };
    let greeting = await ask(`HELLO 3\r\nCLIENT TRACKING ON${mode}`);
    while (!greeting.includes("+OK\r\n")) greeting += await readOnce();
    for (const [request, expected] of writes) {
      for (let i = 0; i < 50; i++) {
        assert.match(await ask("EXISTS k"), /^:[01]\r\n$/);
        assert.equal(await ask(request), expected);
      }
    }
  }
});

Deno.test("the invalidation for a blocked client's write does not follow its reply", async () => {
  await using server = await sharedServer({ workers: 2 });
  // Enough connections that some pairs are on different workers.
  for (let i = 0; i < 12; i++) {
    using waiter = await connect(server.port), pusher = await connect(server.port);
    await waiter.pipeline([["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], ["LLEN", `to${i}`]]);
    await waiter.send(encodeCommand(["BLMOVE", `from${i}`, `to${i}`, "LEFT", "LEFT", "0"]));
    while (!String(plain(await pusher.command("CLIENT", "LIST"))).includes("flags=bt"));
    await pusher.command("RPUSH", `from${i}`, "job");
    const beforeReply = decoder.decode(await waiter.readRaw("$3\r\njob\r\n"));
    const withReply = await waiter.readRaw(`to${i}`, 0).then(
      (bytes) => decoder.decode(bytes),
      () => "",
    );
    assert.match(beforeReply + withReply, new RegExp(`invalidate[^]*to${i}`));
  }
});

Deno.test("a client's write invalidates its copy while another client's invalidation is in transit", async () => {
  const { engine } = new EnginePath(), { tracking } = engine.services.messages;
  const reader = new ParkingClient(engine, 1), other = new ParkingClient(engine, 2);
  engine.services.sessions.set(1, reader.session);
  for (const request of ["HELLO 3", "CLIENT TRACKING ON", "GET k"]) await reader.run(request);
  // Both run before the first invalidation is delivered.
  const writes = [other.run("SET k theirs"), reader.run("SET k own")];
  assert.match(decoder.decode(tracking.takeOwn(reader.session) ?? undefined), /invalidate/);
  await Promise.all(writes);
});

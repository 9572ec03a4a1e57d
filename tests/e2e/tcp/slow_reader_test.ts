// Clients that read late or never. They get all replies or are disconnected, and other clients are
// served meanwhile.
import assert from "node:assert/strict";
import { assertSameBytes, payload } from "../../support/data/payload.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber, untilInfo } from "../../support/servers/server_numbers.ts";
import { askMuch, BEYOND_KERNEL_BYTES } from "./slow_clients.ts";

const MIB = 1 << 20;

Deno.test("server serves other clients while one does not read, and resumes when it does", async () => {
  // No timeout may rescue a server that waits for the stalled client.
  const flags = [
    "--write-timeout",
    "3600",
    "--client-output-bytes-max",
    "4mb",
    "--maxmemory",
    "1gb",
  ];
  await using server = await startServer({ workers: 1, flags });
  using other = await connect(server.port), stalled = await connect(server.port);
  const value = payload(10_000, 1);
  await other.command("SET", "k", value);
  const count = await askMuch(stalled, "k", value.length, BEYOND_KERNEL_BYTES);
  await stalled.send("INCR order\r\n");
  await until(
    "replies are queued",
    () => infoNumber(other, "clients_output_buffer_bytes"),
    (bytes) => bytes > MIB / 2,
  );

  using newcomer = await connect(server.port);
  for (let order = 1; order <= 50; order++) {
    const client = order % 2 === 0 ? other : newcomer;
    assert.equal(await client.command("INCR", "order"), order);
    assertSameBytes(await client.command("GET", "k"), value);
  }
  const waiting = await infoNumber(other, "clients_output_buffer_bytes");
  assert.ok(waiting > 0 && waiting < 4 * MIB, `${waiting} bytes wait`);

  for (let i = 0; i < count; i++) assertSameBytes(await stalled.reply(), value);
  assert.equal(await stalled.reply(), 51);
  await untilInfo(other, "clients_output_buffer_bytes", 0);
});

Deno.test("unread large values count in omem and towards the soft limit", async () => {
  await using server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
  using other = await connect(server.port);
  await other.command("SET", "k", new Uint8Array(40 * MIB));
  using stalled = await connect(server.port);
  await stalled.send("GET k\r\n");
  const list = async () => String(plain(await other.command("CLIENT", "LIST")));
  await until("omem has tens of MB", list, (text) => /omem=[2-4]\d{7} /.test(text));
  const largest = () => infoNumber(other, "client_recent_max_output_buffer");
  await until("INFO has them too", largest, (bytes) => bytes > 20 * MIB);
  await other.command("CONFIG", "SET", "client-output-buffer-limit", "normal 0 8mb 1");
  await untilInfo(other, "client_output_buffer_limit_disconnections", 1);
  assert.equal(await infoNumber(other, "client_unsent_reply_disconnections"), 1);
});

// The connection limit, the limit of open files, and keepalive probes.

import assert from "node:assert/strict";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { needsLinux, needsUnix } from "../../support/needs.ts";
import { connect, plain, RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { socketTimer } from "../../support/servers/socket_timer.ts";
import { infoNumber, untilInfo } from "../../support/servers/server_numbers.ts";
import { connectMany } from "./connections_setup.ts";

Deno.test("server refuses a connection above the limit, and accepts one after a client disconnects", async () => {
  await using server = await startServer({ workers: 2, flags: ["--max-clients", "3"] });
  using first = await connect(server.port);
  await untilInfo(first, "connected_clients", 1); // the launcher's own has gone
  using second = await connect(server.port);
  {
    using third = await connect(server.port);
    assert.equal(plain(await second.command("PING")), "+PONG");
    assert.equal(plain(await third.command("PING")), "+PONG");
    for (let round = 1; round <= 20; round++) {
      using refused = await connect(server.port);
      const reply = new TextDecoder().decode(await refused.readToEnd());
      assert.equal(reply, "-ERR max number of clients reached\r\n");
      assert.equal(await infoNumber(first, "rejected_connections"), round);
    }
    assert.equal(await infoNumber(first, "connected_clients"), 3);
  }
  await untilInfo(first, "connected_clients", 2);
  using next = await connect(server.port);
  assert.equal(plain(await next.command("PING")), "+PONG");
  assert.equal(plain(await first.command("CONFIG", "SET", "maxclients", "4")), "+OK");
  using fourth = await connect(server.port);
  assert.equal(plain(await fourth.command("PING")), "+PONG");
});

Deno.test(
  "server with too few open files accepts fewer clients, and reserves files for WAL and snapshots",
  needsUnix("ulimit"),
  async () => {
    using data = new DataDirectory();
    await using server = await startServer({
      workers: 1,
      flags: [...data.flags("always"), "--http-port", "off"],
      openFilesMax: 150,
    });
    using witness = await connect(server.port);
    const allowed = await infoNumber(witness, "maxclients");
    assert.ok(allowed > 10 && allowed < 130, `${allowed} clients`);
    assert.match(
      server.output().stderr,
      new RegExp(`--max-clients is ${allowed} instead of 10000`),
    );
    assert.match(
      String(plain(await witness.command("CONFIG", "SET", "maxclients", "10000"))),
      new RegExp(`^-ERR CONFIG SET failed .*'maxclients'.* try with ${allowed}$`),
    );
    assert.equal(await infoNumber(witness, "maxclients"), allowed);
    const clients = await connectMany(server.port, 150);
    try {
      await untilInfo(witness, "connected_clients", allowed);
      assert.equal(plain(await witness.command("SAVE")), "+OK");
      assert.equal(plain(await witness.command("SET", "k", "v")), "+OK");
    } finally {
      for (const client of clients) client.close();
    }
    assert.doesNotMatch(server.output().stderr, /cannot accept|ERROR/);
  },
);

Deno.test({
  name: "server sends keepalive probes after tcp-keepalive, 300 s by default",
  ...needsLinux("/proc"),
  fn: async () => {
    await using server = await startServer({ workers: 1 });
    const timerOfNext = async () => {
      const client = await Deno.connect({ hostname: "127.0.0.1", port: server.port });
      using resp = new RespClient(client, 5000);
      await resp.command("PING");
      // What is sent is confirmed first, and that has a timer of its own.
      return await until(
        "the reply is confirmed",
        () => Promise.resolve(socketTimer(server.port, client.localAddr.port)),
        ({ isKeepalive, secondsLeft }) => isKeepalive || secondsLeft === 0,
      );
    };
    const expect = async (seconds: number) => {
      const { isKeepalive, secondsLeft } = await timerOfNext();
      assert.equal(isKeepalive, seconds > 0);
      assert.ok(secondsLeft <= seconds && secondsLeft >= seconds - 60, `${secondsLeft} s left`);
    };
    await expect(300);
    using witness = await connect(server.port);
    for (const seconds of [1000, 0]) {
      const set = await witness.command("CONFIG", "SET", "tcp-keepalive", String(seconds));
      assert.equal(plain(set), "+OK");
      await expect(seconds);
    }
  },
});

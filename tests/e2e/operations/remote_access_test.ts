// suite: long
// What limits a client without the password: protected mode, request sizes and throttling.
import assert from "node:assert/strict";
import { needsPlatform } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";
import { infoNumber } from "../../support/servers/server_numbers.ts";

const PASSWORD = "correct-horse-0815";
const NO_AUTH = "-NOAUTH Authentication required.";
const WRONG = "-WRONGPASS invalid username-password pair or user is disabled.";

Deno.test("server accepts large requests only after AUTH, also in one pipeline", async () => {
  await using server = await startServer({ workers: 1, env: { MAYFLY_REQUIREPASS: PASSWORD } });
  const value = "v".repeat(100_000);
  const set = `*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${value.length}\r\n${value}\r\n`;
  {
    using stranger = await connect(server.port);
    const sent = stranger.send(set).catch(() => {});
    const reply = new TextDecoder().decode(await stranger.readToEnd());
    assert.equal(
      reply,
      "-ERR Protocol error: unauthenticated bulk length: at most 16384 bytes before AUTH\r\n",
    );
    await sent;
  }
  {
    using stranger = await connect(server.port);
    await stranger.send("*11\r\n");
    const reply = new TextDecoder().decode(await stranger.readToEnd());
    assert.equal(
      reply,
      "-ERR Protocol error: unauthenticated multibulk length: at most 10 arguments before AUTH\r\n",
    );
  }
  using friend = await connect(server.port);
  await friend.send(`AUTH ${PASSWORD}\r\n${set}STRLEN k\r\n`);
  assert.deepEqual([await friend.reply(), await friend.reply(), await friend.reply()].map(plain), [
    "+OK",
    "+OK",
    100_000,
  ]);
});

/** An IPv4 address of this machine that other machines could reach, if it has one. */
const REMOTE_ADDRESS = Deno.networkInterfaces()
  .find(({ family, address }) => family === "IPv4" && !address.startsWith("127."))?.address;
const remote = needsPlatform(REMOTE_ADDRESS !== undefined, "an IPv4 address other than loopback");

Deno.test({
  name: "server refuses remote clients in protected mode and serves loopback",
  ...remote,
  fn: async () => {
    await using server = await startServer({ workers: 1, flags: ["--host", "0.0.0.0"] });
    using near = await connect(server.port);
    assert.equal(plain(await near.command("SET", "a", "1")), "+OK");
    for (let round = 1; round <= 20; round++) {
      using far = await connect(server.port, { hostname: REMOTE_ADDRESS! });
      const reply = new TextDecoder().decode(await far.readToEnd());
      assert.match(reply, /^-DENIED Redis is running in protected mode because [^\r\n]+\r\n$/);
      assert.equal(await infoNumber(near, "rejected_connections"), round);
    }
    assert.equal(await infoNumber(near, "connected_clients"), 1);
    await server.untilLogged(/no password is set: remote clients are rejected/);
  },
});

Deno.test({
  name: "server serves remote clients with --protected-mode no, or with a password",
  ...remote,
  fn: async () => {
    const hostname = REMOTE_ADDRESS!;
    {
      const flags = ["--host", "0.0.0.0", "--protected-mode", "no"];
      await using server = await startServer({ workers: 1, flags });
      using far = await connect(server.port, { hostname });
      assert.equal(plain(await far.command("PING")), "+PONG");
      await until(
        "a warning in the log",
        () => server.output().stderr,
        (text) => text.includes("any client that can reach the port has full access"),
      );
    }
    const env = { MAYFLY_REQUIREPASS: PASSWORD };
    await using server = await startServer({ workers: 1, flags: ["--host", "0.0.0.0"], env });
    using far = await connect(server.port, { hostname });
    assert.equal(plain(await far.command("GET", "a")), NO_AUTH);
    assert.equal(plain(await far.command("AUTH", PASSWORD)), "+OK");
    assert.equal(plain(await far.command("GET", "a")), null);
  },
});

Deno.test("wrong passwords are counted and throttled over every protocol, and right ones are not", async () => {
  await using server = await startServer({ workers: 1, env: { MAYFLY_REQUIREPASS: PASSWORD } });
  const TRIES = 20, LEAST_MS = 45;
  const guess = async () => {
    using client = await connect(server.port);
    const beganMs = performance.now();
    const replies = await client.pipeline([
      ["AUTH", "wrong"],
      ["HELLO", "3", "AUTH", "default", "x"],
    ]);
    assert.deepEqual(replies.map(plain), [WRONG, WRONG]);
    assert.ok(performance.now() - beganMs >= 2 * LEAST_MS, "the second guess waits for the first");
  };
  const ask = async (password: string) => {
    const headers = { authorization: `Bearer ${password}` };
    const response = await fetch(`http://127.0.0.1:${server.httpPort}/stats`, { headers });
    await response.body?.cancel();
    return response.status;
  };
  const beganMs = performance.now();
  const guesses = Promise.all(Array.from({ length: TRIES }, guess));
  // Those who know it are let in meanwhile.
  using client = await connect(server.port);
  assert.equal(plain(await client.command("AUTH", PASSWORD)), "+OK");
  assert.equal(await ask(PASSWORD), 200);
  await guesses;
  assert.ok(performance.now() - beganMs >= TRIES * 2 * 20 - 100, "no more than 50 a second");
  const askedMs = performance.now();
  assert.equal(await ask("wrong"), 401);
  assert.ok(performance.now() - askedMs >= LEAST_MS);
  assert.equal(await infoNumber(client, "acl_access_denied_auth"), TRIES * 2 + 1);
  const hello = plain(
    await client.command("HELLO", "3", "AUTH", "default", PASSWORD, "SETNAME", "n"),
  );
  assert.deepEqual((hello as unknown[]).slice(4, 6), ["proto", 3]);
});

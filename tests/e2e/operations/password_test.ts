// The server's password: from a variable, from a file, and changed at run time.

import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { until } from "../../support/polling.ts";
import { startServer } from "../../support/servers/server.ts";

const PASSWORD = "correct-horse-0815";
const NO_AUTH = "-NOAUTH Authentication required.";
const WRONG = "-WRONGPASS invalid username-password pair or user is disabled.";

async function assertAsksForPassword(port: number): Promise<void> {
  using client = await connect(port);
  const before = [["PING"], ["GET", "a"], ["SET", "a", "1"], ["INFO"], ["CLIENT", "LIST"]];
  before.push(["FLUSHALL"], ["CONFIG", "GET", "*"], ["SHUTDOWN"], ["COMMAND"]);
  for (const command of before) {
    assert.equal(plain(await client.command(...command)), NO_AUTH, command.join(" "));
  }
  assert.match(String(plain(await client.command("EXEC"))), /^-EXECABORT .* of: NOAUTH /);
  assert.match(String(plain(await client.command("HELLO", "2"))), /^-NOAUTH HELLO must be called/);
  for (const wrong of ["", "wrong", PASSWORD.slice(0, -1), `${PASSWORD}x`, PASSWORD + PASSWORD]) {
    assert.equal(plain(await client.command("AUTH", wrong)), WRONG, wrong);
  }
  assert.equal(plain(await client.command("AUTH", "other", PASSWORD)), WRONG);
  assert.equal(plain(await client.command("GET", "a")), NO_AUTH);
  assert.equal(plain(await client.command("AUTH", PASSWORD)), "+OK");
  assert.equal(plain(await client.command("SET", "a", "1")), "+OK");
  // A wrong one later does not take back what the right one gave.
  assert.equal(plain(await client.command("AUTH", "wrong")), WRONG);
  assert.equal(plain(await client.command("GET", "a")), "1");
  const config = String(plain(await client.command("CONFIG", "GET", "*")));
  assert.ok(!config.includes(PASSWORD), "CONFIG GET tells the password");
  assert.equal(plain(await client.command("RESET")), "+RESET");
  assert.equal(plain(await client.command("GET", "a")), NO_AUTH);
}

Deno.test("server requires the password in MAYFLY_REQUIREPASS", async () => {
  await using server = await startServer({ workers: 1, env: { MAYFLY_REQUIREPASS: PASSWORD } });
  await assertAsksForPassword(server.port);

  using helper = await connect(server.port);
  const hello = await helper.command("HELLO", "2", "AUTH", "default", PASSWORD, "SETNAME", "me");
  assert.ok(Array.isArray(hello), String(plain(hello)));
  assert.equal(plain(await helper.command("CLIENT", "GETNAME")), "me");
  using refused = await connect(server.port);
  const wrong = await refused.command("HELLO", "2", "AUTH", "default", "wrong");
  assert.equal(plain(wrong), WRONG);
  assert.equal(plain(await refused.command("GET", "a")), NO_AUTH);

  using text = await connect(server.port);
  await text.send(`GET a\nAUTH ${PASSWORD}\nGET a\n`);
  const lines = new TextDecoder().decode(await text.readRaw("\n1\n"));
  assert.equal(lines, "ERROR: NOAUTH Authentication required.\nOK\n1\n");
});

Deno.test("CONFIG SET requirepass changes the password for all workers, atomically with other settings", async () => {
  await using server = await startServer({ workers: 2 });
  using admin = await connect(server.port);
  const set = async (...pairs: string[]) => plain(await admin.command("CONFIG", "SET", ...pairs));
  assert.match(
    String(await set("requirepass", PASSWORD, "maxclients", "many")),
    /^-ERR CONFIG SET/,
  );
  assert.match(String(await set("requirepass", "two\nlines")), /one line$/);
  for (let i = 0; i < 8; i++) {
    using client = await connect(server.port);
    assert.equal(plain(await client.command("GET", "a")), null);
  }
  const typed = ` "${PASSWORD}" `;
  assert.equal(await set("requirepass", typed, "maxclients", "500"), "+OK");
  // Whichever worker takes the connection.
  for (let i = 0; i < 8; i++) {
    using client = await connect(server.port);
    assert.equal(plain(await client.command("GET", "a")), NO_AUTH);
    assert.equal(plain(await client.command("AUTH", PASSWORD)), WRONG);
    assert.equal(plain(await client.command("AUTH", typed)), "+OK");
  }
  assert.deepEqual(plain(await admin.command("CONFIG", "GET", "requirepass")), ["requirepass", ""]);
  await admin.command("MULTI");
  await admin.command("CONFIG", "SET", "requirepass", "");
  assert.deepEqual(plain(await admin.command("EXEC")), ["+OK"]);
  // The other worker learns of it after EXEC.
  await until("a client without a password is served", async () => {
    using client = await connect(server.port);
    return plain(await client.command("GET", "a"));
  }, (reply) => reply === null);
});

Deno.test("server requires the password in --requirepass-file", async () => {
  const path = await Deno.makeTempFile();
  try {
    await Deno.writeTextFile(path, `${PASSWORD}\n`);
    await using server = await startServer({ workers: 1, flags: ["--requirepass-file", path] });
    await assertAsksForPassword(server.port);
  } finally {
    await Deno.remove(path);
  }
});

Deno.test("the CONFIG SET that the protected mode error recommends works", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  const set = async (word: string) =>
    plain(await client.command("CONFIG", "SET", "protected-mode", word));
  /** Of a request to a name that is none of this machine's. */
  const status = async () => {
    using http = await connect(server.httpPort);
    await http.send("GET /get?key=a HTTP/1.1\r\nHost: cache.example\r\nConnection: close\r\n\r\n");
    return new TextDecoder().decode(await http.readToEnd()).slice("HTTP/1.1 ".length, 12);
  };
  assert.equal(await status(), "403");
  assert.match(String(await set("maybe")), /^-ERR CONFIG SET failed .*'yes' or 'no'/);
  assert.equal(await set("no"), "+OK");
  assert.deepEqual(plain(await client.command("CONFIG", "GET", "protected-mode")), [
    "protected-mode",
    "no",
  ]);
  assert.equal(await status(), "200");
  assert.equal(await set("yes"), "+OK");
  assert.equal(await status(), "403");
});

// suite: long
// Feeds, indexes and patterns follow the user's current permissions, and secrets appear nowhere.
import assert from "node:assert/strict";
import { SocketPeer } from "../../support/clients/http_client.ts";
import { connect, plain, type RespClient } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";

const run = async (client: RespClient, line: string) =>
  plain(await client.command(...line.split(" ")));

Deno.test("permissions hold on every path", async (t) => {
  await using server = await startServer({ workers: 2 });
  using admin = await connect(server.port);
  const setUser = async (rules: string) =>
    assert.equal(await run(admin, `ACL SETUSER ${rules}`), "+OK");
  const login = async (name: string, rules: string) => {
    await setUser(`${name} on nopass ${rules}`);
    const client = await connect(server.port);
    assert.equal(await run(client, `AUTH ${name} any`), "+OK");
    return client;
  };
  const openSocket = (name: string) =>
    SocketPeer.open(server.httpPort, { authorization: `Basic ${btoa(`${name}:any`)}` });
  await run(admin, "CONFIG SET slowlog-log-slower-than 0");

  await t.step(
    "the dashboard shows the slow log and settings only with their commands",
    async () => {
      await setUser("viewer on nopass +info");
      await run(admin, "SET token private-value");
      await using page = await openSocket("viewer");
      const readUntil = async (text: string) => {
        let received = "";
        while (!received.includes(text)) received += JSON.stringify(await page.next());
        return received;
      };
      page.send({ subscribe: "dashboard" });
      const restricted = await readUntil('"isDenied":true');
      assert.doesNotMatch(restricted, /private-value|maxmemory-policy/);
      await setUser("viewer +slowlog|get");
      assert.doesNotMatch(await readUntil("private-value"), /maxmemory-policy/);
      await setUser("viewer +config|get");
      await readUntil("maxmemory-policy");
      await setUser("viewer -info");
      await readUntil("NOPERM");
    },
  );

  await t.step("a WebSocket subscription needs the command as well as the channel", async () => {
    await setUser("listener on nopass &* +subscribe");
    await using socket = await openSocket("listener");
    socket.send({ subscribe: { patterns: ["news*"] } });
    assert.match(JSON.stringify(await socket.next()), /NOPERM/);
    socket.send({ subscribe: { channels: ["news"] } });
    assert.doesNotMatch(JSON.stringify(await socket.next()), /NOPERM/);
  });

  await t.step("monitors and subscribers that lose their command are disconnected", async () => {
    for (const line of ["monitor", "subscribe news", "psubscribe news*"]) {
      using client = await login("feed", "&* +@all");
      await run(client, line);
      await setUser(`feed -${line.split(" ")[0]}`);
      await client.readToEnd();
    }
  });

  await t.step("broadcast tracking names only keys that the user may read", async () => {
    using client = await login("tracker", "~own:* +@all");
    await run(client, "HELLO 3");
    await run(client, "CLIENT TRACKING ON BCAST");
    await run(admin, "SET secret:1 x");
    await run(admin, "SET own:1 x");
    const message = JSON.stringify(plain(await client.reply()));
    assert.match(message, /own:1/);
    assert.doesNotMatch(message, /secret/);
  });

  await t.step("changing an index or its alias needs write permission for its keys", async () => {
    for (const name of ["a", "b"]) {
      await run(admin, `FT.CREATE ${name} PREFIX 1 ${name}: SCHEMA t TAG`);
    }
    await run(admin, "FT.ALIASADD answers b");
    using owner = await login("owner", "~a:* +@all"), reader = await login("reader", "%R~* +@all");
    assert.match(String(await run(owner, "FT.ALIASUPDATE answers a")), /^-NOPERM/);
    assert.match(String(await run(owner, "FT.ALIASDEL answers")), /^-NOPERM/);
    for (const line of ["FT.DROPINDEX b", "FT.ALTER b SCHEMA ADD u TAG", "FT.ALIASADD more b"]) {
      assert.match(String(await run(reader, line)), /^-NOPERM/, line);
    }
    assert.equal(await run(owner, "FT.ALIASADD own a"), "+OK");
  });

  await t.step("SORT patterns need all keys in the selector that allows SORT", async () => {
    await run(admin, "SET other:1 private");
    await run(admin, "RPUSH app:ids 1");
    using client = await login("sorter", "~app:* +sort");
    await admin.command("ACL", "SETUSER", "sorter", "(~* +exists)");
    for (const option of ["GET", "BY"]) {
      assert.match(String(await run(client, `SORT app:ids ${option} other:*`)), /^-ERR .*denied/);
    }
    await admin.command("ACL", "SETUSER", "sorter", "(~* +sort)");
    assert.deepEqual(await run(client, "SORT app:ids GET other:*"), ["private"]);
  });

  await t.step("the slow log and MONITOR redact secrets", async () => {
    using monitor = await connect(server.port);
    await run(monitor, "MONITOR");
    const lines = [
      "ACL SETUSER keeper on +@all >hunter2",
      "ACL DRYRUN keeper AUTH hunter2",
      "AUTH keeper hunter2",
      "HELLO 2 SETNAME name AUTH keeper hunter2",
      "CONFIG SET no-such-setting 1 requirepass hunter2",
      "ECHO last",
    ];
    using client = await connect(server.port);
    for (const line of lines) await run(client, line);
    let seen = JSON.stringify(await run(admin, "SLOWLOG GET -1"));
    assert.match(seen, /\(redacted\)/);
    for (let line = ""; !line.includes('"last"'); seen += line) {
      line = String(plain(await monitor.reply()));
    }
    assert.doesNotMatch(seen, /hunter2/);
  });

  await t.step(
    "over HTTP a user has its own permissions, whatever the default user has",
    async () => {
      await setUser("root on nopass ~* &* +@all");
      await run(admin, "AUTH root any");
      await setUser("default resetkeys");
      const url = `http://127.0.0.1:${server.httpPort}/get?key=token`;
      const status = async (headers: HeadersInit) => {
        const response = await fetch(url, { headers });
        await response.body?.cancel();
        return response.status;
      };
      assert.equal(await status({}), 403);
      assert.equal(await status({ authorization: `Basic ${btoa("root:any")}` }), 200);
    },
  );
});

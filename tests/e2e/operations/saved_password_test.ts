// suite: long
// A password that is configured after the users were saved is in force, and a rotated one stays so.
import assert from "node:assert/strict";
import { digestOf } from "../../../src/acl/configured_password.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const PASSWORDS = ["first", "rotated", "second"];

/** Returns the passwords that the server accepts, or "any". */
async function accepted(server: RunningServer): Promise<string> {
  using client = await connect(server.port);
  if (typeof await client.command("DBSIZE") === "number") return "any";
  const replies = await client.pipeline(PASSWORDS.map((password) => ["AUTH", password]));
  return PASSWORDS.filter((_, i) => plain(replies[i]) === "+OK").join();
}

async function run(server: RunningServer, password: string, ...lines: string[]): Promise<void> {
  using client = await connect(server.port);
  if (password !== "") lines.unshift(`AUTH ${password}`);
  for (const line of lines) {
    assert.equal(plain(await client.command(...line.split(" "))), "+OK", line);
  }
}

for (const [flag, save] of [["--aclfile", "ACL SAVE"], ["--config", "CONFIG REWRITE"]]) {
  Deno.test(`the newer password is in force after ${save} and a restart`, async () => {
    using folder = new DataDirectory();
    const path = `${folder.path}/saved`;
    await Deno.writeTextFile(path, "user default on nopass ~* &* +@all\n");
    const start = (password: string): Promise<RunningServer> =>
      startServer({
        workers: 1,
        flags: [flag, path],
        env: password === "" ? {} : { MAYFLY_REQUIREPASS: password },
      });
    {
      await using server = await start("");
      await run(server, "", "ACL SETUSER app on >pass ~app:* +get", save);
    }
    {
      await using server = await start("first");
      assert.equal(await accepted(server), "first");
      await run(server, "first", "CONFIG SET requirepass rotated", save);
    }
    {
      await using server = await start("first");
      assert.equal(await accepted(server), "rotated");
      assert.match(server.output().stderr, /WARNING .*the configured password is not in force/);
    }
    await using server = await start("second");
    assert.equal(await accepted(server), "second");
    if (flag === "--aclfile") await run(server, "second", "ACL LOAD");
    assert.equal(await accepted(server), "second");
    await run(server, "app pass");
    await run(server, "second", save);
    assert.ok(!(await Deno.readTextFile(path)).includes(digestOf("rotated")));
  });
}

Deno.test("requirepass beats nopass in one file, unless a command has removed it", async () => {
  using folder = new DataDirectory();
  const path = `${folder.path}/mayfly.conf`;
  await Deno.writeTextFile(path, "requirepass first\nuser default on nopass ~* &* +@all\n");
  const options = { workers: 1, flags: ["--config", path] };
  {
    await using server = await startServer(options);
    assert.equal(await accepted(server), "first");
    await run(server, "first", "CONFIG SET requirepass ", "CONFIG REWRITE");
  }
  await using server = await startServer(options);
  assert.equal(await accepted(server), "any");
});

Deno.test("a server does not start open beside a misnamed password", async () => {
  await assert.rejects(
    startServer({ workers: 1, env: { MAYFLY_PASSWORD: "first" } }),
    /MAYFLY_PASSWORD is not a setting, and would protect nothing/,
  );
});

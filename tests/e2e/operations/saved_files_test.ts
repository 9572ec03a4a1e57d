// suite: long
// Files and variables as people save and spell them: they work, or they stop the start.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { runMayfly, startServer } from "../../support/servers/server.ts";
import { runHere } from "../../support/servers/tool_run.ts";

const FILES: Readonly<Record<string, string>> = {
  "--config": "\ufeffrequirepass secret\r\nhz 20\r\n",
  "--requirepass-file": "\ufeffsecret\r\n",
  "--aclfile": "\ufeffuser default on >secret ~* +@all\r\nuser app on nopass\r\n",
};

async function assertProtected(port: number): Promise<void> {
  using client = await connect(port);
  assert.match(`${plain(await client.command("GET", "a"))}`, /^-NOAUTH/);
  assert.equal(plain(await client.command("AUTH", "secret")), "+OK");
}

for (const [flag, text] of Object.entries(FILES)) {
  Deno.test(`${flag} takes a BOM and Windows line ends, and asks for UTF-8`, async () => {
    using folder = new DataDirectory();
    const path = `${folder.path}/file`;
    Deno.writeFileSync(path, Buffer.from(text, "utf16le"));
    const { code, stderr } = await runMayfly(["--port", "0", flag, path]);
    assert.notEqual(code, 0);
    assert.match(stderr, /save it as UTF-8/);
    Deno.writeTextFileSync(path, text);
    await using server = await startServer({ workers: 1, flags: [flag, path] });
    await assertProtected(server.port);
  });
}

Deno.test("a certificate in UTF-16 stops the start, and asks for UTF-8", async () => {
  using folder = new DataDirectory();
  const path = `${folder.path}/file`;
  Deno.writeFileSync(path, Buffer.from("\ufeff-----BEGIN CERTIFICATE-----\r\n", "utf16le"));
  const tls = ["--tls-port", "0", "--tls-cert-file", path, "--tls-key-file", path];
  const { code, stderr } = await runMayfly(["--port", "0", "--persistence", "off", ...tls]);
  assert.notEqual(code, 0);
  assert.match(stderr, /save it as PEM in UTF-8/);
});

Deno.test("MAYFLY_ACL_FILE protects the server as MAYFLY_ACLFILE does", async () => {
  using folder = new DataDirectory();
  const path = `${folder.path}/file`;
  Deno.writeTextFileSync(path, FILES["--aclfile"]);
  await using server = await startServer({ workers: 1, env: { MAYFLY_ACL_FILE: path } });
  await assertProtected(server.port);
});

Deno.test("a tool takes -p, and stops at other spellings and at a flag without its value", async () => {
  await using server = await startServer({ workers: 1 });
  const port = `${server.port}`;
  assert.equal((await runHere("ping", "-p", port)).code, 0);
  const cases: readonly (readonly [words: string, error: RegExp])[] = [
    ["ping -host 127.0.0.1", /unknown option '-host'/],
    ["ping --password=secret", /unknown option '--password'/],
    ["ping --tls-server-name --tls", /--tls-server-name needs a value/],
    ["cluster status --user --tls", /--user needs a value/],
  ];
  for (const [words, expected] of cases) {
    const { code, error } = await runHere(...words.split(" "), "-p", port);
    assert.equal(code, 2, error);
    assert.match(error, expected);
    assert.doesNotMatch(error, /secret/);
  }
});

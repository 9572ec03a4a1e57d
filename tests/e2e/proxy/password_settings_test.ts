// The sources of the proxy's password, and the reports that must not show it.
import assert from "node:assert/strict";
import { CHAT, chat, proxyFlags, startProxy } from "../../support/proxy/proxy_client.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { runMayfly } from "../../support/servers/server.ts";

Deno.test("the proxy's password is read from a Windows file, and appears in no report", async () => {
  using folder = new DataDirectory();
  const file = `${folder.path}/password`, config = `${folder.path}/mayfly.conf`;
  Deno.writeTextFileSync(file, "\ufeffs3cret\r\n");
  for (const source of [["--proxy-password-file", file], ["--proxy-password", "s3cret"]]) {
    Deno.writeTextFileSync(config, "");
    await using running = await startProxy({
      workers: 1,
      flags: [...source, "--config", config, "--log-level", "debug"],
    });
    const { proxy, server } = running;
    assert.equal((await proxy.post(CHAT, chat("a"))).status, 401);
    const headers = { "x-mayfly-password": "s3cret" };
    assert.equal((await proxy.post(CHAT, chat("a"), headers)).status, 200);
    assert.equal(await proxy.command("CONFIG", "REWRITE"), "+OK");
    const reports = [
      await proxy.command("CONFIG", "GET", "*"),
      await proxy.command("INFO", "everything"),
      Deno.readTextFileSync(config),
      server.output().stderr,
    ];
    for (const path of ["/stats", "/metrics"]) {
      reports.push(await (await fetch(`http://127.0.0.1:${server.httpPort}${path}`)).text());
    }
    for (const report of reports) assert.doesNotMatch(JSON.stringify(report), /s3cret/);
  }
});

Deno.test("an empty or unusable proxy password stops the startup", async () => {
  using folder = new DataDirectory();
  const file = `${folder.path}/password`;
  const args = ["--port", "0", "--persistence", "off", ...proxyFlags("http://127.0.0.1:1")];
  const assertRefused = async (env: Record<string, string>, error: RegExp) => {
    const { code, stderr } = await runMayfly(args, { env, timeoutMs: 20_000 });
    assert.notEqual(code, 0);
    assert.match(stderr, error);
    assert.doesNotMatch(stderr, /s3cret/);
  };
  await assertRefused({ MAYFLY_PROXY_PASSWORD: "" }, /MAYFLY_PROXY_PASSWORD is empty/);
  const env = { MAYFLY_PROXY_PASSWORD_FILE: file };
  await assertRefused(env, /cannot read --proxy-password-file/);
  Deno.writeTextFileSync(file, "\n");
  await assertRefused(env, /--proxy-password-file .* must contain one line/);
  Deno.writeTextFileSync(file, "s3creté\n");
  await assertRefused(env, /--proxy-password-file .* printable ASCII/);
});

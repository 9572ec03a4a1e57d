// suite: long
// `deno task demo` on a terminal, which util-linux's `script` provides.
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { TestBrowser } from "../../support/clients/browser.ts";
import { goTo, untilText } from "../../support/clients/dashboard_page.ts";
import { needs, needsLinux } from "../../support/needs.ts";
import { until } from "../../support/polling.ts";
import { ROOT } from "../../support/servers/serve_task.ts";

const CTRL_C = Uint8Array.of(3);
const linux = needsLinux("script"), need = linux.ignore ? linux : needs("chromium");

Deno.test("on a terminal the demo serves until Ctrl-C, without a banner", need, async () => {
  const command = `exec "${Deno.execPath()}" task demo --seconds 1 --clients 2 --model-ms 20`;
  await using demo = new Deno.Command("script", {
    args: ["--quiet", "--return", "--command", command, "/dev/null"],
    cwd: ROOT,
    env: { NO_COLOR: "1" },
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  let output = "";
  const ended = demo.stdout.pipeThrough(new TextDecoderStream())
    .pipeTo(new WritableStream({ write: (text) => void (output += text) }));
  await until("the results are printed", () => output, (text) => text.includes("Ctrl-C"), 60_000);
  const url = /Dashboard: (\S+)/.exec(output)![1];
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(url);
  for (const name of [/text-embedder/, /fraud-score/]) {
    await untilText(page.locator("#models"), name);
  }
  assert.equal(await page.locator("#banner").textContent(), "");
  assert.ok(await page.locator("#upstream-failures").isHidden());
  await goTo(page, "Overview");
  await untilText(page.locator("#tile-requests .detail"), /^no failed commands$/);
  await untilText(page.getByRole("group", { name: "WAL: records per write" }), /size\d/);
  await untilText(page.getByRole("group", { name: "WAL: fsync time" }), /mean\d/);
  assert.deepEqual(errors, []);
  const walPath = /^The WAL is in (.+), which/m.exec(output)![1];
  assert.notDeepEqual(readdirSync(walPath), []);

  const keyboard = demo.stdin.getWriter();
  await keyboard.write(CTRL_C);
  await ended;
  await keyboard.close();
  assert.equal((await demo.status).code, 0, output);
  assert.doesNotMatch(output, /error/i);
  await assert.rejects(fetch(url));
  assert.equal(existsSync(walPath), false);
});

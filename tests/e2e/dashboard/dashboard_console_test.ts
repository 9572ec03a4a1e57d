// suite: long
// The dashboard's console in a real browser.
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { TestBrowser } from "../../support/clients/browser.ts";
import { goTo, runInConsole, untilText } from "../../support/clients/dashboard_page.ts";
import { needs } from "../../support/needs.ts";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { freePort, startServer } from "../../support/servers/server.ts";

Deno.test({
  name: "the console completes commands, shows their syntax and runs them in one session",
  ...needs("chromium"),
  async fn() {
    await using server = await startServer({ workers: 1 });
    using client = await connect(server.port);
    await using browser = await TestBrowser.start();
    const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
    await goTo(page, "Console");
    const input = page.getByRole("textbox", { name: "Command" });
    const run = (line: string) => runInConsole(page, line), output = page.getByRole("log");

    await input.fill("xgro");
    await untilText(page.getByRole("listbox"), /^XGROUP/);
    await page.keyboard.press("Tab");
    await page.keyboard.type("cre");
    for (const key of ["ArrowDown", "ArrowDown", "Enter"]) await page.keyboard.press(key);
    assert.equal(await input.inputValue(), "XGROUP CREATECONSUMER ");
    await untilText(page.locator("#console-syntax"), /^XGROUP CREATECONSUMER key \w+ \w+$/);

    assert.equal(await run("select 3"), "OK");
    assert.equal(await run(String.raw`set "a b" "<img src=x>\xff"`), "OK");
    assert.equal(await run("get 'a b'"), String.raw`"<img src=x>\xff"`);
    assert.equal(await output.locator("img").count(), 0);
    await client.command("SELECT", "3");
    assert.equal(plain(await client.command("STRLEN", "a b")), 12);
    await page.keyboard.press("ArrowUp");
    assert.equal(await input.inputValue(), "get 'a b'");
    assert.match(await run("incr 'a b'"), /^\(error\) ERR value is not an integer/);
    assert.equal(await run('get "a'), "(error) Unbalanced quotes.");
    await run("multi");
    assert.equal(await run("incr n"), "QUEUED");
    assert.equal(await run("exec"), "1) (integer) 1");

    await run("auth nobody hunter2");
    await page.keyboard.press("ArrowUp");
    assert.equal(await input.inputValue(), "exec");
    assert.doesNotMatch(await output.innerText(), /hunter2/);

    await input.fill("blpop queue 0");
    await page.keyboard.press("Enter");
    await untilText(output, /blpop queue 0…$/);
    await page.getByRole("button", { name: "Disconnect" }).click();
    await untilText(output, /closed before the reply/);
    await run("subscribe news sport");
    await client.command("PUBLISH", "news", "hello");
    await untilText(output, /\(message\) news "hello"$/);
    assert.deepEqual(errors, []);
  },
});

Deno.test("the console has help, and prints STATS as JSON", needs("chromium"), async () => {
  await using server = await startServer({ flags: ["--dashboard-readonly"] });
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  await goTo(page, "Console");
  const run = (line: string) => runInConsole(page, line);
  assert.match(await run("help"), /help COMMAND.*Groups: .*@string/s);
  assert.match(await run("HELP set"), /^SET key value .*\n {2}\w/);
  assert.match(await run("help config"), /^CONFIG GET .*^CONFIG SET /ms);
  assert.match(await run("help @hash"), /^HDEL .*^HSET /ms);
  assert.match(await run("help nosuch"), /^\(error\) There is no command 'nosuch'/);
  const stats = await run("stats");
  assert.match(stats, /^\{\n {2}"cache_hits": 0,\n/);
  assert.equal(JSON.parse(stats).keys, 0);
  for (const line of ["multi", `echo '{"a":1}'`, "STATS"]) await run(line);
  assert.match(await run("exec"), /^1\) "\{\\"a\\":1\}"\n2\) \{\n +"cache_hits"/);
  await page.keyboard.type("help hsetn");
  await page.keyboard.press("Tab");
  assert.equal(await page.locator("#console-input").inputValue(), "help HSETNX ");
  assert.deepEqual(errors, []);
});

/** Pastes a text from the clipboard into the console, and presses Enter. */
async function paste(page: Page, text: string): Promise<void> {
  await page.context().grantPermissions(["clipboard-write"]);
  await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
  await page.getByRole("textbox", { name: "Command" }).fill("");
  await page.keyboard.press("Control+V");
  await page.keyboard.press("Enter");
}

Deno.test("the console runs each line of a paste as one command", needs("chromium"), async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  await client.command("MSET", "gone", "1", "keepme", "2");
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  await goTo(page, "Console");
  const output = page.getByRole("log");
  await paste(page, "DEL gone\r\n\r\nAUTH nobody hunter2\nGET keepme\n");
  await untilText(output, /^DEL gone\(integer\) 1AUTH \(redacted\).*GET keepme"2"1 of 3 /);
  assert.doesNotMatch(await output.innerText(), /hunter2/);

  await paste(page, 'SET script "first\nDEL keepme\n"');
  await untilText(output, /Nothing was run: line 1 has unbalanced quotes\.$/);
  await paste(page, "BLPOP queue 0\nDEL keepme");
  await untilText(output, /BLPOP queue 0…$/);
  await page.getByRole("button", { name: "Disconnect" }).click();
  await untilText(output, /Lines that were not run: 1\./);
  assert.equal(await runInConsole(page, "KEYS *"), '1) "keepme"');
  assert.deepEqual(errors, []);
});

Deno.test("the console keeps errors and waiting lines in view", needs("chromium"), async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  await goTo(page, "Console");
  const output = page.getByRole("log");
  await paste(page, `SETT first 1\n${"INCR n\n".repeat(299)}`);
  const text = await untilText(
    output,
    /1 of 300 commands failed\. The first: SETT first 1\n.*unknown/,
  );
  assert.match(text, /^SETT first 1\(error\) ERR unknown command/);
  assert.ok(await output.locator("pre").count() <= 500);
  await paste(page, "MULTI\nLPOP n\nEXEC");
  await untilText(output, /1 of 3 commands failed\. The first: EXEC\n\(error\) WRONGTYPE/);

  const waiting = page.locator("#console-waiting");
  for (const line of ["BLPOP queue 0", "GET n", "AUTH nobody hunter2"]) await paste(page, line);
  await untilText(waiting, /2 lines.*GET n\nAUTH \(redacted\)/s);
  assert.ok(await waiting.isVisible());
  await client.command("LPUSH", "queue", "job");
  await untilText(output, /"job"GET n"299"/);
  await waiting.waitFor({ state: "hidden" });
  assert.deepEqual(errors, []);
});

Deno.test("the console reads and prints data as redis-cli does", needs("chromium"), async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  const letters = new TextEncoder().encode("ä@@");
  await client.pipeline([
    ["HSET", "e1", "error", "timeout"],
    ["HSET", "e2", "base64", "aGk="],
    ["HSET", "e3", "b", "OK", "10", "x", "2", "y", Uint8Array.of(255), "z", "base64:/w==", "t"],
    ["HSETROWS", "1", "row", "FIELDS", "1", "f", "FP32", letters],
  ]);
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  await goTo(page, "Console");
  const replies = [
    ["HGETALL e1", '1# "error" => "timeout"'],
    ["HGETALL e2", '1# "base64" => "aGk="'],
    [
      "HGETALL e3",
      '1# "b" => "OK"\n2# "10" => "x"\n3# "2" => "y"\n4# "\\xff" => "z"\n5# "base64:/w==" => "t"',
    ],
    ["HGET e3 b", '"OK"'],
    ["HSET e4 resp +OK", "(integer) 1"],
    ["HGETALL e4", '1# "resp" => "+OK"'],
    ["TYPE e4", "hash"],
    ["INCRBY big 9007199254740993", "(integer) 9007199254740993"],
    ["GET big", '"9007199254740993"'],
    ["ZADD z 1 a inf b", "(integer) 2"],
    ["ZSCORE z a", "(double) 1"],
    ["ZMSCORE z b", "1) (double) inf"],
    ["ZRANK z a WITHSCORE", "1) (integer) 0\n2) (double) 1"],
    [`EVAL "return {'OK', {ok='ä'}, {double=2}}" 0`, '1) "OK"\n2) ä\n3) (double) 2'],
    ['SET q k="a b"', "OK"],
    ["MULTI", "OK"],
    ...["HGETALL e1", "HGETALL q", "GET q", "PING"].map((line) => [line, "QUEUED"]),
    [
      "EXEC",
      '1) 1# "error" => "timeout"\n2) (error) WRONGTYPE Operation against a key holding the ' +
      'wrong kind of value\n3) "k=a b"\n4) PONG',
    ],
  ];
  for (const [line, reply] of replies) assert.equal(await runInConsole(page, line), reply, line);
  assert.match(await runInConsole(page, "INFO server"), /^# Server\n/);
  assert.match(await runInConsole(page, "LOLWUT"), /^[^"]/);
  assert.match(await runInConsole(page, "HMATRIX 1 row FP32 TEXT FIELDS 1 f"), /"\\xc3\\xa4@@"/);
  assert.deepEqual(errors, []);
});

Deno.test(
  "the console shows its user and database, and keeps them",
  needs("chromium"),
  async () => {
    const httpPort = freePort();
    const options = { workers: 1, port: freePort(), flags: ["--http-port", String(httpPort)] };
    const addUser = async (): Promise<void> => {
      using client = await connect(options.port);
      await client.command(..."ACL SETUSER ro on >pw ~* +@read +@connection".split(" "));
      await client.pipeline([["SELECT", "1"], ["SET", "a", "one"]]);
    };
    await using first = await startServer(options);
    await addUser();
    await using browser = await TestBrowser.start();
    const { page } = await browser.open(`http://127.0.0.1:${httpPort}/`);
    await goTo(page, "Console");
    const run = (line: string): Promise<string> => runInConsole(page, line);
    const prompts = [
      ["SELECT 99", "default@db0>"],
      ["MULTI", "default@db0(TX)>"],
      ["SELECT 2", "default@db0(TX)>"],
      ["EXEC", "default@db2>"],
      ["HELLO 3 AUTH ro pw", "ro@db2>"],
      ["RESET", "default@db0>"],
      ["SELECT 1", "default@db1>"],
      ["AUTH ro wrong", "default@db1>"],
      ["AUTH ro pw", "ro@db1>"],
    ];
    for (const [line, prompt] of prompts) {
      await run(line);
      assert.equal(await page.locator("#console-prompt").textContent(), prompt, line);
    }

    await first.kill();
    await untilText(page.getByRole("log"), /Disconnected/);
    await using second = await startServer(options);
    await addUser();
    assert.equal(await run("GET a"), '"one"');
    assert.match(await run("DEL a"), /NOPERM/);

    await second.kill();
    await using _withoutUser = await startServer(options);
    assert.match(await run("SET a 1"), /^\(error\) Not run: cannot return to ro@db1: WRONGPASS/);
    assert.equal(await page.locator("#console-prompt").textContent(), "default@db0>");
    assert.equal(await run("DBSIZE"), "(integer) 0");
  },
);

// Scripts on real servers: shared by workers, bounded in time, and isolated from each other.
import assert from "node:assert/strict";
import { connect, plain } from "../../support/clients/resp_client.ts";
import { startServer } from "../../support/servers/server.ts";
import { textOf, withClients } from "./scripts_setup.ts";

Deno.test("a script loaded on one worker is available on all, until SCRIPT FLUSH", async () => {
  await using server = await startServer({ workers: 3 });
  await withClients(server.port, async ([one, ...others]) => {
    const sha1 = plain(await one.command("SCRIPT", "LOAD", "return ARGV[1]")) as string;
    for (const [i, other] of others.entries()) {
      assert.equal(plain(await other.command("EVALSHA", sha1, "0", String(i))), String(i));
    }
    await others[0].command("SCRIPT", "FLUSH");
    for (const other of [one, ...others]) {
      assert.match(textOf(await other.command("EVALSHA", sha1, "0", "x")), /^NOSCRIPT /);
    }
  });
});

Deno.test("an endless script is stopped at the time limit, also within pcall", async () => {
  await using server = await startServer({ workers: 2 });
  using client = await connect(server.port);
  await client.command("CONFIG", "SET", "busy-reply-threshold", "200");
  for (
    const loop of [
      "while true do end",
      "while true do pcall(function() while true do end end) end",
      "while true do pcall(redis.call, 'ping') end",
      "local f = coroutine.wrap(function() while true do end end) while true do pcall(f) end",
      "return setmetatable({}, {__index = function(t, k) while true do end end}).x",
    ]
  ) {
    const text = textOf(await client.command("EVAL", loop, "0"));
    assert.match(text, /^ERR the script ran for more than busy-reply-threshold, 200 ms script: /);
  }
  assert.equal(plain(await client.command("EVAL", "return 'still here'", "0")), "still here");
});

Deno.test("a script's changes to shared tables are invisible to the next one", async () => {
  await using server = await startServer({ workers: 1 });
  using client = await connect(server.port);
  const leaving = [
    "table.insert(string, 'left')",
    "table.insert(_G, 'left')",
    "cjson.encode_sparse_array(true)",
    "getmetatable('').__index = nil",
    "string.len = nil",
    "left = 1",
    "rawset(_G, 'left', 1)",
  ];
  for (const script of leaving) await client.command("EVAL", script, "0");
  const library = `#!lua name=a\nredis.register_function('f', function() ${leaving[0]} end)`;
  await client.command("FUNCTION", "LOAD", library);
  assert.equal(plain(await client.command("FCALL", "f", "0")), null);
  const found = await client.command(
    "EVAL",
    "return {tostring(string[1]), tostring(rawget(_G, 1)), tostring(rawget(_G, 'left')), ('abc'):len()}",
    "0",
  );
  assert.deepEqual(plain(found), ["nil", "nil", "nil", 3]);
  const sparse = await client.command("EVAL", "return cjson.encode({[1] = 1, [90] = 1})", "0");
  assert.match(textOf(sparse), /excessively sparse array/);
});

// The replies of HIMPORT, and the life of a connection's fieldsets.
import assert from "node:assert/strict";
import { plain } from "../../../support/clients/reply_parser.ts";
import { EngineClient } from "../../../support/engine/engine_client.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";

async function expectReplies(client: EngineClient, lines: [string, RegExp][]): Promise<void> {
  for (const [line, expected] of lines) {
    assert.match(`${plain(await client.command(...line.split(" ")))}`, expected, line);
  }
}

Deno.test("HIMPORT SET replaces a hash and its TTL", async () => {
  await expectReplies(new EngineClient(new EnginePath(null).engine), [
    ["HIMPORT PREPARE users name age", /OK/],
    ["HSET k old 1", /1/],
    ["EXPIRE k 50", /1/],
    ["HIMPORT SET k users ann 30", /OK/],
    ["HGETALL k", /^name,ann,age,30$/],
    ["TTL k", /-1/],
    ["HIMPORT SET k users ann", /value count does not match/],
    ["HIMPORT SET k none ann", /ERR no such fieldset$/],
    ["HIMPORT PREPARE users a a", /duplicate/],
    ["SET text 1", /OK/],
    ["HIMPORT SET text users ann 30", /WRONGTYPE/],
  ]);
});

Deno.test("a fieldset belongs to its connection, until DISCARD or RESET", async () => {
  const { engine } = new EnginePath(null);
  const client = new EngineClient(engine);
  for (const name of "abc") await client.command("HIMPORT", "PREPARE", name, "f");
  await expectReplies(new EngineClient(engine), [["HIMPORT SET k a 1", /no such fieldset/]]);
  await expectReplies(client, [
    ["HIMPORT DISCARD a", /1/],
    ["HIMPORT DISCARD a", /0/],
    ["HIMPORT DISCARDALL", /2/],
    ["HIMPORT PREPARE a f", /OK/],
    [`HIMPORT PREPARE b ${"f".repeat(600_000)} ${"g".repeat(600_000)}`, /ERR/],
    ["HIMPORT SET k a 1", /OK/],
    ["RESET", /RESET/],
    ["HIMPORT SET k a 1", /no such fieldset/],
  ]);
});

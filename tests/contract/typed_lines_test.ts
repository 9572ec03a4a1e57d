// Text lines with a quoted phrase, or a SET with NX, XX or KEEPTTL, store what Redis stores.
import assert from "node:assert/strict";
import { connect, plain, type RespClient } from "../support/clients/resp_client.ts";
import fc from "../support/seeded_fast_check.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { sharedServer } from "../support/servers/shared_server.ts";

const BLANKS = fc.constantFrom(" ", "  ", "\t");
const WORD = fc.constantFrom("a", "NX", "60", '"a"', "'b'", '""', String.raw`a\n`, "é");
const PIECES = ["a", " ", "\t", "NX", " EX 5", "é", String.raw`\x41`, String.raw`\n`];
const PHRASE = fc.constantFrom(`"`, `'`).chain((quote) => {
  const other = quote === `"` ? `'` : `"`;
  const unit = fc.constantFrom(...PIECES, other, `\\${quote}`);
  const text = fc.string({ unit, maxLength: 3 });
  return fc.tuple(fc.constantFrom("", "", "name="), text, text)
    .map(([prefix, left, right]) => `${prefix}${quote}${left} ${right}${quote}`);
});
const ARGUMENTS = fc.array(fc.oneof(WORD, PHRASE), { maxLength: 2 });
const OPTIONS = fc.array(
  fc.constantFrom("EX 600", "px 600000", "KEEPTTL", "GET", "NX", "EX", "EX 1.5", "EX -1"),
  { maxLength: 2 },
);
const LINE = fc.oneof(
  fc.tuple(fc.constantFrom("RPUSH k", "APPEND k", "SETEX k 600"), ARGUMENTS, PHRASE, ARGUMENTS),
  fc.tuple(
    fc.constantFrom("SET k", "set k"),
    fc.oneof(WORD, PHRASE),
    OPTIONS,
    fc.constantFrom("NX", "xx", "KEEPTTL"),
    OPTIONS,
  ),
).chain((words) => BLANKS.map((blank) => words.flat().join(blank)));

/** Returns whether the line failed, and the state of its key. */
async function outcomeOf(client: RespClient, line: string, exists: boolean): Promise<unknown[]> {
  await client.pipeline(exists ? [["SET", "k", "theirs"]] : [["DEL", "k"]]);
  await client.send(`${line}\nECHO end\r\n`);
  const reply = new TextDecoder().decode(await client.readRaw("$3\r\nend\r\n"));
  const state = await client.pipeline([["GET", "k"], ["LRANGE", "k", "0", "-1"], ["TTL", "k"]]);
  const [value, elements, ttl] = state.map(plain);
  return [/^(-|ERROR)/.test(reply), value, elements, Math.sign(ttl as number)];
}

Deno.test("random typed lines store what they store in Redis", needsReference(), async () => {
  await using redis = await startReference();
  await using server = await sharedServer();
  using theirs = await connect(redis.port);
  using ours = await connect(server.port);
  await fc.assert(
    fc.asyncProperty(LINE, fc.boolean(), async (line, exists) => {
      assert.deepEqual(await outcomeOf(ours, line, exists), await outcomeOf(theirs, line, exists));
    }),
    { numRuns: 1500 },
  );
});

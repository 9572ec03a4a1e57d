// Replies do not depend on how the input is split: whole, byte by byte or at random. Covers RESP,
// inline and text requests on one connection, and half-closed clients.

import assert from "node:assert/strict";
import { payload } from "../../support/data/payload.ts";
import { connect, encodeCommand, plain } from "../../support/clients/resp_client.ts";
import { SEED } from "../../support/seed.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

let server: RunningServer;

Deno.test.beforeAll(async () => {
  server = await startServer({ workers: 1, flags: ["--maxmemory", "1gb"] });
});

Deno.test.afterAll(async () => {
  assert.equal(await server.stop(), 0, server.output().stderr);
});

const LATIN1 = new TextDecoder("latin1");
const large = payload(100_000, 1);
/** Each request with its reply; PX and the like are left out, so that a run repeats the one before. */
const DIALOGUE: readonly [request: string | Uint8Array, reply: string][] = [
  ["FLUSHALL\r\n", "+OK\r\n"],
  ["SET a hello world EX 100\n", "OK\n"],
  ["GET a\n", "hello world\n"],
  ["GET a\r\n", "$11\r\nhello world\r\n"],
  [encodeCommand(["GET", "a"]), "$11\r\nhello world\r\n"],
  ['SET "b c" "x\\x00\\r\\ny"\r\n', "+OK\r\n"],
  [encodeCommand(["GET", "b c"]), "$5\r\nx\0\r\ny\r\n"],
  ["\n", ""],
  ["\r\n", ""],
  ["*0\r\n", ""],
  [encodeCommand(["SET", "large", large]), "+OK\r\n"],
  [encodeCommand(["GET", "large"]), `$100000\r\n${LATIN1.decode(large)}\r\n`],
  ["STRLEN large\n", "100000\n"],
  ["MGET a none a\n", "hello world (nil) hello world\n"],
  ["MGET a none\r\n", "*2\r\n$11\r\nhello world\r\n$-1\r\n"],
  [encodeCommand(["INCR", "n"]), ":1\r\n"],
  ["INCR n\n", "2\n"],
  ["incr n\r\n", ":3\r\n"],
  [encodeCommand(["INCR", "a"]), "-ERR value is not an integer or out of range\r\n"],
  ["INCR a\n", "ERROR: value is not an integer or out of range\n"],
  ["FOO\n", "ERROR: Unknown command\n"],
  ["GET\r\n", "-ERR wrong number of arguments for 'get' command\r\n"],
  ["DEL a\n", "OK\n"],
  [encodeCommand(["DEL", "n", "none", "b c"]), ":2\r\n"],
  ["DELETE large\n", "OK\n"],
  ["DBSIZE\r\n", ":0\r\n"],
  ["DBSIZE\n", "0\n"],
  ["QUIT\r\n", "+OK\r\n"],
];

function bytesOf(parts: readonly (string | Uint8Array)[]): Uint8Array {
  const encoded = parts.map((p) => typeof p === "string" ? new TextEncoder().encode(p) : p);
  const whole = new Uint8Array(encoded.reduce((total, part) => total + part.length, 0));
  let at = 0;
  for (const part of encoded) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

const REQUESTS = bytesOf(DIALOGUE.map(([request]) => request));
const REPLIES = DIALOGUE.map(([, reply]) => reply).join("");

/** Sends the whole dialogue in pieces of the sizes that `nextSize` gives, and gives all replies. */
async function converse(nextSize: (at: number) => number): Promise<string> {
  using client = await connect(server.port, { timeoutMs: 30_000 });
  const replies = client.readToEnd(30_000);
  for (let at = 0; at < REQUESTS.length;) {
    const size = Math.max(1, nextSize(at));
    await client.send(REQUESTS.subarray(at, at + size));
    at += size;
  }
  return LATIN1.decode(await replies);
}

function assertReplies(actual: string): void {
  if (actual === REPLIES) return;
  let at = 0;
  while (actual[at] === REPLIES[at]) at++;
  const around = (text: string) => JSON.stringify(text.slice(Math.max(0, at - 60), at + 60));
  assert.fail(`replies differ at ${at}: ${around(actual)} instead of ${around(REPLIES)}`);
}

Deno.test("server answers RESP, inline and text requests that arrive at once on one connection", async () => {
  assertReplies(await converse(() => REQUESTS.length));
});

Deno.test("server gives the same replies to input that comes byte by byte", async () => {
  const start = DIALOGUE.findIndex(([request]) => request.length > 100_000);
  const from = bytesOf(DIALOGUE.slice(0, start).map(([request]) => request)).length + 200;
  // The inside of the large value comes in one piece: 100,000 packets would tell nothing more.
  assertReplies(await converse((at) => at === from ? 99_000 : 1));
});

Deno.test("server gives the same replies to input cut at random", async () => {
  for (let round = 0; round < 30; round++) {
    let state = (SEED + round * 7_919) % 2 ** 31 | 1;
    const seed = state;
    const next = (below: number) => {
      state = (Math.imul(state, 48_271) >>> 0) % 2_147_483_647;
      return state % below;
    };
    try {
      assertReplies(await converse(() => next(3) === 0 ? next(60_000) : next(20)));
    } catch (error) {
      throw new Error(`with seed ${seed}`, { cause: error });
    }
  }
});

Deno.test("server answers the whole pipeline of a half-closed client", async () => {
  using client = await connect(server.port);
  const count = 20_000;
  assert.equal(plain(await client.command("SET", "k", "v".repeat(200))), "+OK");
  await client.send(`${"GET k\r\n".repeat(count)}DEL k\r\n`);
  await client.closeWrite();
  const one = `$200\r\n${"v".repeat(200)}\r\n`;
  const replies = LATIN1.decode(await client.readToEnd());
  assert.equal(replies.length, one.length * count + ":1\r\n".length);
  assert.ok(replies === `${one.repeat(count)}:1\r\n`);
});

Deno.test("server answers a waiting command before the next one", async () => {
  using client = await connect(server.port);
  const replies = await client.pipeline([["SET", "k", "1"], ["CLIENT", "LIST"], ["INCR", "k"]]);
  assert.equal(plain(replies[0]!), "+OK");
  assert.match(String(plain(replies[1]!)), new RegExp(`^id=.*:${client.localPort} .*\n$`, "m"));
  assert.equal(plain(replies[2]!), 2);
});

Deno.test("server runs the commands before QUIT and none after it", async () => {
  using client = await connect(server.port);
  await client.send("SET q 1\r\nINCR q\r\nQUIT\r\nINCR q\r\n");
  assert.equal(LATIN1.decode(await client.readToEnd()), "+OK\r\n:2\r\n+OK\r\n");
  using other = await connect(server.port);
  assert.equal(plain(await other.command("GET", "q")), "2");
});

Deno.test("server answers lines as CONFIG SET inline-reply says, also on existing connections", async () => {
  using client = await connect(server.port), other = await connect(server.port);
  const answer = async (line: string, reply: string) => {
    await client.send(line);
    assert.equal(LATIN1.decode(await client.readRaw(reply.length)), reply);
  };
  try {
    await answer("SET line one two\nGET line\n", "OK\none two\n");
    assert.equal(plain(await other.command("CONFIG", "SET", "inline-reply", "resp")), "+OK");
    await answer('SET line "one two"\nGET line\n', "+OK\r\n$7\r\none two\r\n");
    assert.equal(plain(await other.command("CONFIG", "SET", "inline-reply", "text")), "+OK");
    await answer("GET line\r\n", "one two\n");
  } finally {
    await other.command("CONFIG", "SET", "inline-reply", "auto");
  }
});

async function repliesUntilEnd(input: string): Promise<string> {
  using client = await connect(server.port);
  await client.send(input);
  await client.closeWrite();
  return LATIN1.decode(await client.readToEnd());
}

Deno.test("server refuses an ambiguous text line, aborts its transaction, and runs the next lines", async () => {
  const lines = ["SET note old", "SET note love you xx", 'RPUSH note "a b" it\'s', "MULTI"];
  lines.push("DEL note", "SET note love you nx", "EXEC", "GET note");
  const replies = (await repliesUntilEnd(`${lines.join("\n")}\n`)).split("\n");
  assert.match(replies[1], /^ERROR: an option after several words .* PUT /);
  assert.equal(replies[2], "ERROR: unbalanced quotes in request");
  assert.equal(replies[5], replies[1]);
  assert.match(replies[6], /EXECABORT/);
  assert.equal(replies[7], "old");
});

Deno.test("server answers a last line without a line break with an error, and does not run it", async () => {
  const error = "Protocol error: the last line has no line break, and was not run";
  assert.equal(await repliesUntilEnd("SET last 1\nSET last 2"), `OK\nERROR: ${error}\n`);
  assert.equal(await repliesUntilEnd("SET last 3\r"), `-ERR ${error}\r\n`);
  assert.equal(await repliesUntilEnd("DELPREFIX none\nX"), `0\nERROR: ${error}\n`);
  for (const rest of [" \t", "\r", "*1\r\n$4\r\nPI"]) {
    assert.equal(await repliesUntilEnd(`GET last\n${rest}`), "1\n");
  }
});

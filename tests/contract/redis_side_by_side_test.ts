// suite: long
// Sends the same calls to redis-server and to mayfly and compares the replies byte for byte.
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { DataDirectory } from "../support/servers/data_directory.ts";
import {
  MapReply,
  type Reply,
  SetReply,
  Status,
  VerbatimReply,
} from "../support/clients/reply_parser.ts";
import { ReplyParser } from "../support/clients/reply_parser.ts";
import { connect, encodeCommands, type RespClient } from "../support/clients/resp_client.ts";
import { needsReference, startReference } from "../support/servers/redis_server.ts";
import { startServer } from "../support/servers/server.ts";
import { NOT_IN_TRANSACTIONS, type Transaction, TRANSACTIONS } from "./calls_transactions.ts";
import { type Call, CALL_GROUPS, DIFFERENCES, wordsOf } from "./redis_calls.ts";
import { hasSameTimes, startStopwatch } from "./timed_replies.ts";
import { latin1Bytes } from "../support/data/latin1_bytes.ts";

const END_MARK = "end-of-reply-5b7c";
const END_BYTES = `$${END_MARK.length}\r\n${END_MARK}\r\n`;

/** Whether the replies differ only by elapsed time. The expiry times of these calls are absolute. */
function differsByElapsed(call: Call, a: Reply, b: Reply, elapsedMs: number): boolean {
  return !/EXPIRETIME /i.test(call) && hasSameTimes(call, a, b, elapsedMs);
}

/** Returns the raw reply as Latin-1. An ECHO sent after the call marks its end. */
async function rawReply(client: RespClient, call: Call): Promise<string> {
  await client.send(encodeCommands([wordsOf(call), ["ECHO", END_MARK]]));
  const bytes = await client.readRaw(END_BYTES);
  return new TextDecoder("latin1").decode(bytes.subarray(0, bytes.length - END_BYTES.length));
}

function parsed(raw: string): Reply {
  const parser = new ReplyParser();
  parser.push(latin1Bytes(raw));
  const reply = parser.next();
  assert.notEqual(reply, undefined, `half a reply: ${JSON.stringify(raw)}`);
  return reply!;
}

/**
 * A payload ends with the RDB version and a checksum. mayfly writes the oldest version that holds
 * the value.
 */
const DUMP_FOOTER_BYTES = 10;
const isDump = (call: Call): boolean => call.startsWith("DUMP ");

/** Returns the part of a raw reply that must be equal. */
function comparable(call: Call, raw: string): unknown {
  if (isDump(call)) {
    return raw.startsWith("$-") || raw[0] !== "$" ? raw : raw.slice(0, -DUMP_FOOTER_BYTES - 2);
  }
  // Sets are unordered at any nesting level.
  if (!call.startsWith("?") && !raw.includes("~")) return raw;
  const isOrdered = !call.startsWith("?");
  const inOrder = (items: unknown[]) => items.map((each) => JSON.stringify(each)).sort();
  const sorted = (reply: Reply): unknown =>
    Array.isArray(reply)
      ? isOrdered ? reply.map(sorted) : inOrder(reply.map(sorted))
      : reply instanceof SetReply
      ? ["~", ...inOrder(reply.items.map(sorted))]
      : reply instanceof MapReply
      ? ["%", ...(isOrdered ? reply.items.map(sorted) : inOrder(reply.items.map(sorted)))]
      : reply instanceof VerbatimReply
      ? ["=", new TextDecoder("latin1").decode(reply.bytes)]
      : reply instanceof Uint8Array
      ? new TextDecoder("latin1").decode(reply)
      : reply instanceof Status
      ? `+${reply.text}`
      : reply;
  return sorted(parsed(raw));
}

/** Whether a call can be compared as the only command of a transaction. */
function mayBeQueued(call: Call): boolean {
  const words = call.replace(/^\?/, "").toUpperCase();
  return !isDump(call) &&
    !Object.keys(NOT_IN_TRANSACTIONS).some((each) => words.startsWith(each)) &&
    !/^(?:RESET|QUIT|MULTI|EXEC|DISCARD|WATCH)\b/.test(words);
}

/** Throws an error that lists all differences. */
async function compareTransactions(
  redisPort: number,
  mayflyPort: number,
  version: string,
  transactions: readonly Transaction[],
  { isPipelined = false } = {},
): Promise<void> {
  const wrong = await differences(redisPort, mayflyPort, version, transactions, isPipelined);
  assert.equal(wrong.length, 0, `${wrong.length} differ\n${wrong.join("\n")}`);
}

/** Sends each transaction to both servers, whole or command by command. Returns the differences. */
async function differences(
  redisPort: number,
  mayflyPort: number,
  version: string,
  transactions: readonly Transaction[],
  isPipelined: boolean,
): Promise<string[]> {
  using redis = await connect(redisPort);
  using redisOther = await connect(redisPort);
  using mayfly = await connect(mayflyPort);
  using mayflyOther = await connect(mayflyPort);
  for (const client of [redis, redisOther, mayfly, mayflyOther]) {
    await client.command("FLUSHALL");
    await client.command("HELLO", version);
  }
  const wrong: string[] = [], queued: Call[] = [], elapsedMs = startStopwatch();
  // SAVE cannot be queued, and without it LASTSAVE is the time at which each server started.
  if (transactions.flat().includes("LASTSAVE")) {
    for (const client of [redis, mayfly]) await client.command("SAVE");
  }
  for (const transaction of transactions) {
    const whole = isPipelined
      ? await Promise.all([redis, mayfly].map((each) => each.pipeline(transaction.map(wordsOf))))
      : null;
    for (const [step, call] of transaction.entries()) {
      const isOther = call.startsWith("@ "), words = wordsOf(call.replace(/^@ /, ""));
      const [expected, actual] = whole?.map((replies) => replies[step]) ?? await Promise.all([
        (isOther ? redisOther : redis).command(...words),
        (isOther ? mayflyOther : mayfly).command(...words),
      ]);
      const isEqual = call === "EXEC" && Array.isArray(actual) && Array.isArray(expected)
        ? actual.length === expected.length &&
          actual.every((each, i) => isSameReply(queued[i] ?? call, each, expected[i], elapsedMs()))
        : isSameReply(call, actual, expected, elapsedMs());
      const status = expected instanceof Status ? expected.text : null;
      if (call === "MULTI" && status === "OK") queued.length = 0;
      if (!isOther && status === "QUEUED") queued.push(call);
      if (isEqual) continue;
      wrong.push(
        `${transaction.join(" ;; ")} at ${step}\n  redis  ${Deno.inspect(expected)}\n` +
          `  mayfly ${Deno.inspect(actual)}`,
      );
    }
  }
  return wrong;
}

function isSameReply(call: Call, actual: Reply, expected: Reply, elapsedMs: number): boolean {
  if (isDeepStrictEqual(actual, expected)) return true;
  if (call.startsWith("?")) return isAlike(actual, expected);
  return isSame(actual, expected) || differsByElapsed(call, actual, expected, elapsedMs);
}

/** Whether the replies are equal, ignoring the order within sets. */
function isSame(actual: Reply, expected: Reply): boolean {
  return isDeepStrictEqual(inOrder(actual), inOrder(expected));
}

function inOrder(reply: Reply): unknown {
  if (reply instanceof SetReply) return ["~", ...reply.items.map(shown).sort()];
  if (reply instanceof MapReply) return ["%", ...reply.items.map(inOrder)];
  return Array.isArray(reply) ? reply.map(inOrder) : reply;
}

/** Whether the replies are equal, ignoring the order within arrays and maps too. */
function isAlike(actual: Reply, expected: Reply): boolean {
  if (actual instanceof MapReply && expected instanceof MapReply) {
    return isSame(new SetReply(pairsOf(actual)), new SetReply(pairsOf(expected)));
  }
  if (!Array.isArray(actual) || !Array.isArray(expected)) return isSame(actual, expected);
  if (actual.length !== expected.length) return false;
  if (isSame(new SetReply(actual), new SetReply(expected))) return true;
  return actual.every((each, i) => isAlike(each, expected[i]));
}

function pairsOf({ items }: MapReply): Reply[] {
  return Array.from({ length: items.length / 2 }, (_, i) => [items[i * 2], items[i * 2 + 1]]);
}

function shown(reply: Reply): string {
  return Deno.inspect(inOrder(reply), { depth: 10, iterableLimit: 1e6 });
}

/**
 * Sends each call to both servers, over one connection each. Throws an error that lists all
 * differences.
 */
async function compareGroup(
  redisPort: number,
  mayflyPort: number,
  version: string,
  calls: readonly Call[],
): Promise<void> {
  using expectedFrom = await connect(redisPort);
  using actualFrom = await connect(mayflyPort);
  for (const client of [expectedFrom, actualFrom]) {
    await rawReply(client, "FLUSHALL");
    await rawReply(client, `HELLO ${version}`);
  }
  const wrong: string[] = [], elapsedMs = startStopwatch();
  for (const [index, call] of calls.entries()) {
    const [expected, actual] = await Promise.all([
      rawReply(expectedFrom, call),
      rawReply(actualFrom, call),
    ]);
    if (isDeepStrictEqual(comparable(call, actual), comparable(call, expected))) continue;
    if (differsByElapsed(call, parsed(actual), parsed(expected), elapsedMs())) continue;
    wrong.push(
      `${index} ${call}\n  redis  ${JSON.stringify(expected)}\n` +
        `  mayfly ${JSON.stringify(actual)}`,
    );
  }
  assert.equal(wrong.length, 0, `\n${wrong.join("\n")}`);
}

Deno.test({
  name: "mayfly replies as redis-server does to the calls of its commands",
  ...needsReference(),
  fn: async (t) => {
    using data = new DataDirectory();
    await using redis = await startReference({ isLogged: true });
    await using mayfly = await startServer({
      workers: 2,
      flags: ["--max-clients", "10000", ...data.flags("interval")],
    });
    for (const version of ["2", "3"]) {
      for (const [group, calls] of Object.entries(CALL_GROUPS)) {
        await t.step(`${group} in RESP${version}`, async () => {
          await compareGroup(redis.port, mayfly.port, version, calls);
        });
      }
    }
    await t.step("calls that are listed as different do differ", async () => {
      using expectedFrom = await connect(redis.port);
      using actualFrom = await connect(mayfly.port);
      for (const [call, reason] of Object.entries(DIFFERENCES)) {
        if (call.startsWith("SHUTDOWN")) continue; // tests/contract/commands_test.ts has it
        const expected = await rawReply(expectedFrom, call);
        const actual = await rawReply(actualFrom, call);
        assert.notEqual(actual, expected, `${call} does not differ any more (${reason})`);
      }
    });
  },
});

Deno.test({
  name: "mayfly replies as redis-server does to transactions, and to each call within one",
  ...needsReference(),
  fn: async (t) => {
    using data = new DataDirectory();
    await using redis = await startReference({ isLogged: true });
    await using mayfly = await startServer({
      workers: 2,
      flags: ["--max-clients", "10000", ...data.flags("interval")],
    });
    for (const version of ["2", "3"]) {
      for (const [group, transactions] of Object.entries(TRANSACTIONS)) {
        await t.step(`${group} in RESP${version}`, async () => {
          await compareTransactions(redis.port, mayfly.port, version, transactions);
        });
      }
      for (const [group, calls] of Object.entries(CALL_GROUPS)) {
        await t.step(`${group} within MULTI in RESP${version}`, async () => {
          const transactions = calls.filter(mayBeQueued).map((call) => ["MULTI", call, "EXEC"]);
          await compareTransactions(redis.port, mayfly.port, version, transactions, {
            isPipelined: true,
          });
        });
      }
    }
  },
});

Deno.test("there are at least 3300 calls, and each difference has a reason", () => {
  const calls = Object.values(CALL_GROUPS).flat();
  assert.ok(calls.length >= 3300, `${calls.length} calls`);
  const steps = Object.values(TRANSACTIONS).flat(2);
  assert.ok(steps.length >= 2000, `${steps.length} commands of transactions`);
  for (const [call, reason] of Object.entries(DIFFERENCES)) assert.ok(reason.length > 0, call);
});

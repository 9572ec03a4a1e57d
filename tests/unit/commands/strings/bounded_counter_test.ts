// INCREX as in Redis 8.8: bounds, saturation, expiry and errors.
import assert from "node:assert/strict";
import { ChangeListeners } from "../../../../src/store/change_listeners.ts";
import { EnginePath } from "../../../support/engine/engine_path.ts";
import { linesOf } from "../../../support/clients/reply_lines.ts";
import { listen } from "../../../support/store/store_listeners.ts";

const FULL = "9223372036854775800", MOST = "9223372036854775807", LEAST = "-9223372036854775808";

/** The old value (empty for none), the options, and the reply or the start of the error. */
const CASES: readonly (readonly [before: string, words: string, reply: string])[] = [
  ["", "", "1 1"],
  ["10", "", "11 1"],
  ["100", "BYINT -10", "90 -10"],
  ["95", "BYINT 0", "95 0"],
  ["50", "BYINT 100 UBOUND 80 SATURATE", "80 30"],
  ["10", "BYINT -100 LBOUND 0 SATURATE", "0 -10"],
  ["10", "BYINT 10 UBOUND 15", "10 0"],
  ["10", "byint -10 lbound 5", "10 0"],
  ["5", "BYINT 5 UBOUND 10", "10 5"],
  ["", "BYINT 15 UBOUND 10", "0 0"],
  ["50", "BYINT 5 UBOUND 30", "50 0"],
  ["50", "BYINT 5 UBOUND 30 SATURATE", "30 -20"],
  ["50", "BYINT -25 UBOUND 30", "25 -25"],
  ["5", "LBOUND 0 BYINT 100 UBOUND 10 SATURATE", "10 5"],
  [FULL, `BYINT ${FULL}`, `${FULL} 0`],
  [FULL, `BYINT ${FULL} SATURATE`, `${MOST} 7`],
  [`-${FULL}`, `BYINT -${FULL} SATURATE`, `${LEAST} -8`],
  [FULL, `BYINT 1 SATURATE UBOUND ${LEAST}`, "-ERR applied increment would overflow"],
  ["9007199254740991", "UBOUND -9007199254740991 SATURATE", "-9007199254740991 -18014398509481982"],
  ["1.5", "BYFLOAT 0.25", "1.75 0.25"],
  ["10", "BYFLOAT 100 UBOUND 42.5 SATURATE", "42.5 32.5"],
  ["10", "BYFLOAT -10.0 LBOUND 5.5", "10 0"],
  ["-50.5", "BYFLOAT -5.5 LBOUND -30 SATURATE", "-30 20.5"],
  ["", "BYFLOAT -0.5 UBOUND -1.5", "0 0"],
  ["inf", "BYFLOAT 1", "-ERR value cannot be Infinity"],
  ["1", "BYFLOAT inf", "-ERR BYFLOAT increment cannot be Infinity"],
  ["hello", "BYFLOAT 1.5", "-ERR value is not a valid float"],
  ["hello", "BYINT 1", "-ERR value is not an integer or out of range"],
  ["1", "BYINT 1.5", "-ERR Increment is not an integer"],
  ["1", "BYFLOAT abc", "-ERR Increment is not a valid float"],
  ["1", "LBOUND x", "-ERR LBOUND is not an integer"],
  ["1", "BYINT 1 LBOUND 10 UBOUND 5", "-ERR LBOUND can't be greater than UBOUND"],
  ["1", "BYFLOAT 0.5 LBOUND 10.5 UBOUND 1.5", "-ERR LBOUND can't be greater than UBOUND"],
  ["1", "FOO", "-ERR syntax error"],
  ["1", "BYINT", "-ERR syntax error"],
  ["1", "BYINT 1 BYFLOAT 1.5", "-ERR syntax error"],
  ["1", "BYFLOAT 1.5 BYINT 1", "-ERR syntax error"],
  ["1", "LBOUND 0 LBOUND 1", "-ERR syntax error"],
  ["1", "SATURATE SATURATE", "-ERR syntax error"],
  ["1", "EX 10 PX 5000", "-ERR syntax error"],
  ["1", "EX 10 EX 20", "-ERR syntax error"],
  ["1", "EX 10 PERSIST", "-ERR syntax error"],
  ["1", "PERSIST ENX", "-ERR syntax error"],
  ["1", "ENX", "-ERR ENX flag requires an expiration"],
  ["1", "EX 0", "-ERR invalid expire time in 'increx' command"],
  ["1", "EX x", "-ERR value is not an integer"],
];

Deno.test("INCREX returns the new value and the applied increment, or changes nothing", () => {
  const path = new EnginePath();
  const run = (line: string) => linesOf(path.replies(`${line}\r\n`)).join(" ");
  for (const [before, words, reply] of CASES) {
    run("DEL k");
    if (before !== "") run(`SET k ${before}`);
    const actual = run(`INCREX k ${words}`), isRefused = reply.startsWith("-ERR");
    assert.ok(isRefused ? actual.startsWith(reply) : actual === reply, `${words}: ${actual}`);
    const [value, applied] = reply.split(" ");
    const isChanged = !isRefused && (applied !== "0" || before !== "");
    assert.equal(run("GET k"), isChanged ? value : before === "" ? "nil" : before, words);
  }
  run("HSET h f 1");
  assert.match(run("INCREX h"), /^-WRONGTYPE/);
});

Deno.test("INCREX sets, keeps or removes the TTL, unless the sum is out of bounds", () => {
  const path = new EnginePath();
  const cases: readonly (readonly [before: string, words: string, ttl: number])[] = [
    ["SET k 1", "EX 100", 100],
    ["SET k 1 EX 500", "", 500],
    ["SET k 1 EX 500", "PERSIST", -1],
    ["SET k 1 EX 500", "EX 10 ENX", 500],
    ["SET k 1", "EX 50 ENX", 50],
    ["DEL k", "PX 100000 ENX", 100],
    ["SET k 1 EX 500", "EXAT 1 ENX", 500],
    ["SET k 1", "EXAT 1", -2],
    ["SET k 1", "BYFLOAT 1.5 PXAT 1", -2],
    ["DEL k", "EXAT 1", -2],
    ["SET k 10", "BYINT 100 UBOUND 15 EX 100", -1],
    ["SET k 10", "BYINT 100 UBOUND 15 SATURATE EX 100", 100],
    ["SET k 10", `BYINT ${MOST} SATURATE EX 100`, 100],
  ];
  for (const [before, words, ttl] of cases) {
    path.replies(`${before}\r\nINCREX k ${words}\r\n`);
    const actual = Number(path.replies("TTL k\r\n").slice(1));
    assert.ok(
      actual <= ttl && actual >= (ttl < 0 ? ttl : ttl - 9),
      `${before}, ${words}: ${actual}`,
    );
  }
});

Deno.test("INCREX raises the same events as in Redis", () => {
  const path = new EnginePath(), heard: string[] = [];
  assert.ok(path.engine.store.listeners instanceof ChangeListeners);
  listen(path.engine.store, {
    changed: (event) => heard.push(event),
    replaced: () => {},
    unlocked: () => {},
  });
  path.replies(
    "INCREX k BYINT 5\r\nINCREX k BYFLOAT 0.5\r\nSET k 10 EX 100\r\nINCREX k PERSIST\r\nINCREX k PERSIST\r\n" +
      "INCREX k EX 100\r\nINCREX k EX 200 ENX\r\nINCREX k UBOUND 1\r\nINCREX k EXAT 1\r\n",
  );
  assert.equal(
    heard.join(" "),
    "incrby incrbyfloat set expire incrby persist incrby incrby expire incrby del",
  );
});

// Run-time settings in shared memory, and CONFIG GET and SET over them.

import assert from "node:assert/strict";
import type { Config } from "../../../src/config/config.ts";
import { parseConfig } from "../../support/engine/parsed_config.ts";
import {
  listParameters,
  setParameters,
  withRedisParameters,
} from "../../../src/config/parameters.ts";
import type { Parameter } from "../../../src/config/parameter_kinds.ts";
import { type Flag, FLAG_NAMES, FLAGS } from "../../../src/config/flags.ts";
import { LIVE_SETTINGS } from "../../../src/config/live_settings.ts";
import {
  createSettingsMemory,
  LOG_LINES_PENDING_MAX,
  ProcessState,
  Settings,
} from "../../../src/config/settings.ts";

const GIB = 1024 ** 3;
const CEILING_BYTES = 8 * GIB;
/** Clients for which there are open files. */
const FILES_ALLOW = 4000;

function open(): { config: Config; first: Settings; second: Settings; parameters: Parameters } {
  const parsed = parseConfig(
    ["--workers", "40", "--max-clients", "2"],
    { MAYFLY_REQUIREPASS: "hunter2" },
    { coreCount: 2, memoryBytes: 8 * GIB },
  );
  assert.ok("ok" in parsed);
  const memory = createSettingsMemory(parsed.ok);
  const first = new Settings(memory);
  const parameters = withRedisParameters(
    listParameters(first, parsed.ok, CEILING_BYTES, null, (count) => Math.min(count, FILES_ALLOW)),
    first,
  );
  return { config: parsed.ok, first, second: new Settings(memory), parameters };
}
type Parameters = readonly Parameter[];

function get(parameters: Parameters, name: string): string {
  return parameters.find((parameter) => parameter.name === name)!.get();
}

Deno.test("Settings shares each value between views of the same memory", () => {
  const { first, second } = open();
  assert.equal(second.maxmemoryBytes, 4 * GIB);
  assert.equal(second.state, ProcessState.STARTING);
  first.maxmemoryBytes = 2 ** 53 - 1;
  first.valueBytesMax = 11;
  first.clientOutputBytesMax = 12;
  first.clientsMax = 13;
  first.idleTimeoutS = 14;
  first.writeTimeoutS = 15;
  first.tcpKeepaliveS = 16;
  first.logLevel = "error";
  first.state = ProcessState.READY;
  assert.equal(second.maxmemoryBytes, 2 ** 53 - 1);
  assert.equal(second.valueBytesMax, 11);
  assert.equal(second.clientOutputBytesMax, 12);
  assert.equal(second.clientsMax, 13);
  assert.equal(second.idleTimeoutS, 14);
  assert.equal(second.writeTimeoutS, 15);
  assert.equal(second.tcpKeepaliveS, 16);
  assert.equal(second.logLevel, "error");
  assert.equal(second.state, ProcessState.READY);
  assert.throws(() => first.maxmemoryBytes = 1.5, /received 1.5/);
});

Deno.test("Settings holds every setting that CONFIG SET changes, initialized from its flag", () => {
  const parsed = parseConfig(
    [
      "--ttl-jitter",
      "7",
      "--log-level",
      "error",
      "--admission",
      "tinylfu",
      "--lfu-decay-time",
      "3",
    ],
    {},
    { coreCount: 2, memoryBytes: 8 * GIB },
  );
  assert.ok("ok" in parsed);
  const memory = createSettingsMemory(parsed.ok);
  const first = new Settings(memory), second = new Settings(memory);
  const { ttlJitterPercent, logLevel, admission, lfuDecayMinutes, hashListpackFieldsMax } = second;
  assert.deepEqual([ttlJitterPercent, logLevel, admission], [7, "error", 1]);
  assert.deepEqual([lfuDecayMinutes, hashListpackFieldsMax], [3, 512]);
  LIVE_SETTINGS.forEach(({ cell }, i) => first[cell] = i + 1);
  assert.deepEqual(
    LIVE_SETTINGS.map(({ cell }) => second[cell]),
    LIVE_SETTINGS.map((_, i) => i + 1),
  );
  assert.deepEqual([second.state, second.connectedClients, second.databaseAt(15)], [0, 0, 15]);
  for (const { cell, live } of LIVE_SETTINGS) {
    if (!live.isWide) continue;
    first[cell] = 2 ** 52;
    assert.equal(second[cell], 2 ** 52, cell);
  }
});

Deno.test("listParameters() has every flag that can change, under its name for CONFIG", () => {
  const { parameters } = open();
  for (const name of FLAG_NAMES) {
    const { parameter } = FLAGS[name] as Flag<unknown>;
    if (parameter === undefined) continue;
    const found = parameters.find((each) => each.name === parameter);
    assert.equal(found?.flag, name);
    assert.equal(found.set!(found.get()), null, name);
  }
});

Deno.test("Settings.nextClientId() is unique across views", () => {
  const { first, second } = open();
  assert.deepEqual(
    [first.nextClientId(), second.nextClientId(), first.nextClientId()],
    [1, 2, 3],
  );
  assert.equal(first.connectedClients, 0);
});

Deno.test("Settings.connectClient() refuses at the limit and leaves the count alone", () => {
  const { first, second } = open();
  assert.equal(first.connectClient(), true);
  assert.equal(second.connectClient(), true);
  assert.equal(first.connectClient(), false);
  assert.equal(second.connectedClients, 2);
  second.disconnectClient();
  assert.equal(first.connectClient(), true);
});

Deno.test("Settings.reserveLogLine() fails at the limit until space is released", () => {
  const { first, second } = open();
  for (let i = 0; i < LOG_LINES_PENDING_MAX; i++) assert.equal(first.reserveLogLine(), true);
  assert.equal(first.reserveLogLine(), false);
  second.releaseLogLine();
  assert.equal(first.reserveLogLine(), true);
});

Deno.test("Settings.beat() counts only for its own worker", () => {
  const { config, first, second } = open();
  for (let i = 0; i < config.workerCount; i++) {
    for (let n = 0; n <= i; n++) first.beat(i);
  }
  for (let i = 0; i < config.workerCount; i++) assert.equal(second.heartbeat(i), i + 1);
});

Deno.test("listParameters() shows what Redis's tools ask for, and no password", () => {
  const { parameters } = open();
  assert.equal(get(parameters, "maxmemory"), String(4 * GIB));
  assert.equal(get(parameters, "save"), "");
  assert.equal(get(parameters, "appendonly"), "no");
  assert.equal(get(parameters, "databases"), "16");
  assert.equal(get(parameters, "bind"), "127.0.0.1 ::1");
  assert.equal(get(parameters, "maxmemory-policy"), "noeviction");
  assert.equal(get(parameters, "requirepass"), "");
  assert.ok(!parameters.some((parameter) => parameter.get().includes("hunter2")));
  assert.equal(new Set(parameters.map(({ name }) => name)).size, parameters.length);
});

Deno.test("setParameters() applies values that other threads then see", () => {
  const { parameters, second } = open();
  const pairs = [["MaxMemory", "100mb"], ["timeout", "7"], ["loglevel", "verbose"]] as const;
  assert.equal(setParameters(parameters, pairs), null);
  assert.equal(second.maxmemoryBytes, 100 * 1024 ** 2);
  assert.equal(second.idleTimeoutS, 7);
  assert.equal(second.logLevel, "info");
  assert.equal(setParameters(parameters, [["maxmemory", "0"]]), null);
  assert.equal(second.maxmemoryBytes, 4 * GIB);
  assert.equal(setParameters(parameters, [["save", ""], ["appendonly", "no"]]), null);
});

Deno.test("setParameters() ignores surrounding spaces as flags do", () => {
  const { parameters, second } = open();
  const pairs = [["maxmemory", "64 MiB\r"], ["maxmemory-policy", " allkeys-lfu "]];
  assert.equal(setParameters(parameters, pairs as [string, string][]), null);
  assert.equal(second.maxmemoryBytes, 64 * 1024 ** 2);
});

Deno.test("setParameters() rejects a maxmemory above the reserved memory, and names the ceiling", () => {
  const { config, parameters, second } = open();
  for (const bytes of [1, CEILING_BYTES]) {
    assert.equal(setParameters(parameters, [["maxmemory", String(bytes)]]), null);
    assert.equal(second.maxmemoryBytes, bytes);
  }
  for (const text of [String(CEILING_BYTES + 1), "9223372036854775807"]) {
    const error = setParameters(parameters, [["maxmemory", text]]);
    assert.match(error!, new RegExp(`at most ${CEILING_BYTES} bytes: restart it`));
    assert.equal(get(parameters, "maxmemory"), String(CEILING_BYTES));
  }
  assert.ok(second.memoryPlan(config).repliesBytesMax * config.workerCount <= CEILING_BYTES / 4);
  setParameters(parameters, [["maxmemory", "1"]]);
  assert.equal(second.memoryPlan(config).repliesBytesMax * config.workerCount, 4 * 1024 ** 2);
});

Deno.test("an atomic reply may take half of maxmemory, unless the client limit was lowered", () => {
  const { parameters, second } = open();
  assert.equal(second.atomicReplyBytesMax, Math.max(256 * 1024 ** 2, second.maxmemoryBytes / 2));
  second.maxmemoryBytes = 4 * GIB;
  assert.equal(second.atomicReplyBytesMax, 2 * GIB);
  setParameters(parameters, [["client-output-bytes-max", "3gb"]]);
  assert.equal(second.atomicReplyBytesMax, 3 * GIB);
  setParameters(parameters, [["client-output-bytes-max", "8mb"]]);
  assert.equal(second.atomicReplyBytesMax, 8 * 1024 ** 2);
});

Deno.test("setParameters() sets the limits of one class of clients and leaves the others", () => {
  const { parameters, second } = open(), name = "client-output-buffer-limit";
  const others = "slave 268435456 67108864 60 pubsub 33554432 8388608 60";
  assert.equal(get(parameters, name), `normal 268435456 0 0 ${others}`);
  assert.equal(setParameters(parameters, [[name, "normal 8mb 2mb 30"]]), null);
  assert.equal(get(parameters, name), `normal 8388608 2097152 30 ${others}`);
  assert.equal(second.clientOutputBytesMax, 8 * 1024 ** 2);
  assert.equal(second.clientOutputSoftBytes, 2 * 1024 ** 2);
  assert.equal(second.clientOutputSoftS, 30);
  assert.equal(setParameters(parameters, [[name, "replica 1 2 3 normal 0 0 0"]]), null);
  assert.equal(get(parameters, name), "normal 0 0 0 slave 1 2 3 pubsub 33554432 8388608 60");
});

Deno.test("setParameters() answers Redis's error texts and changes nothing", () => {
  const { parameters } = open();
  const about = (name: string, reason: string) =>
    `CONFIG SET failed (possibly related to argument '${name}') - ${reason}`;
  const memory = "argument must be a memory value";
  const integer = "argument couldn't be parsed into an integer";
  const between = (min: number, max: number) =>
    `argument must be between ${min} and ${max} inclusive`;
  const WRONG_CLASS = "Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.";
  const cases: [[string, string][], string][] = [
    [[["maxmemory", "abc"]], about("maxmemory", memory)],
    [[["maxmemory", "-1"]], about("maxmemory", memory)],
    [[["hz", "x"]], about("hz", integer)],
    [[["hz", "7"], ["maxmemory-samples", "0"]], about("maxmemory-samples", between(1, 64))],
    [[["notify-keyspace-events", "KEq"]], about("notify-keyspace-events", WRONG_CLASS)],
    [
      [["client-output-buffer-limit", "normal 0 0"]],
      about(
        "client-output-buffer-limit",
        "Wrong number of arguments in buffer limit configuration.",
      ),
    ],
    [
      [["client-output-buffer-limit", "normal 1 0 0"]],
      about(
        "client-output-buffer-limit",
        "the hard limit of normal clients must be 0 (unlimited) or at least 1048576",
      ),
    ],
    [[["maxclients", "abc"]], about("maxclients", integer)],
    [
      [["maxclients", "4001"]],
      about(
        "maxclients",
        "The operating system is not able to handle the specified number of clients, try with 4000",
      ),
    ],
    [[["timeout", "-1"]], about("timeout", "argument must be between 0 and 2147483647 inclusive")],
    [[["port", "7000"]], about("port", "can't set immutable config")],
    [[["timeout", "5"], ["TIMEOUT", "6"]], about("TIMEOUT", "duplicate parameter")],
    [[["Foo", "bar"]], "Unknown option or number of arguments for CONFIG SET - 'Foo'"],
    [[["timeout", "9"], ["maxclients", "x"]], about("maxclients", integer)],
    [
      [["proto-max-bulk-len", "513mb"]],
      about("proto-max-bulk-len", "argument must be between 1 and 536870912 inclusive"),
    ],
    [[["appendonly", "yes"]], about("appendonly", "the server was started with --persistence off")],
  ];
  const before = parameters.map((parameter) => parameter.get());
  for (const [pairs, expected] of cases) {
    assert.equal(setParameters(parameters, pairs), expected);
    assert.deepEqual(parameters.map((parameter) => parameter.get()), before);
  }
});

// The output of INFO, STATS and CLIENT LIST, from fixture data.
import assert from "node:assert/strict";
import { clientLine, isClientName } from "../../../src/commands/connection/client_line.ts";
import {
  answerClientKill,
  answerClientList,
} from "../../../src/commands/connection/client_requests.ts";
import { TextBuffer } from "../../../src/bytes/text_buffer.ts";
import { writeInfoLines } from "../../../src/telemetry/info_lines.ts";
import { SECTION_TITLES, wantedTitles } from "../../../src/commands/server/info.ts";
import { humanBytes } from "../../../src/telemetry/table/metric_names.ts";
import { latencyStats } from "../../../src/telemetry/stats.ts";
import { createMetricsMemory, Metrics, WorkerMetrics } from "../../../src/telemetry/metrics.ts";
import type { Session, Sessions } from "../../../src/session.ts";
import {
  type ClientFilter,
  matchesFilter,
} from "../../../src/commands/connection/client_filter.ts";

function infoLine(name: string, value: string | number): string {
  const text = new TextBuffer();
  writeInfoLines(text, [[name, value]]);
  return text.toString();
}

Deno.test("writeInfoLines() ends in CRLF, and replaces line breaks in a value", () => {
  assert.equal(infoLine("a", 1), "a:1\r\n");
  for (const _ of [1, 2]) assert.equal(infoLine("b", "x\r\ny\u2028z"), "b:x  y z\r\n");
});

Deno.test("wantedTitles() takes sections in any case and keeps their order", () => {
  const usual = SECTION_TITLES.filter((title) =>
    !/^(?:(?:Command|Latency)stats|Namespaces|Search)$/.test(title)
  );
  assert.ok(usual.length > 5 && usual.length === SECTION_TITLES.length - 4);
  assert.deepEqual(wantedTitles([]), usual);
  assert.deepEqual(wantedTitles(["Commandstats", "DEFAULT"]).length, usual.length + 1);
  assert.deepEqual(wantedTitles(["all"]), SECTION_TITLES);
  for (const all of ["all", "Everything"]) {
    assert.deepEqual(wantedTitles(["nosuch", all]), SECTION_TITLES);
  }
  assert.deepEqual(wantedTitles(["KEYSPACE", "server", "server"]), ["Server", "Keyspace"]);
  assert.deepEqual(wantedTitles(["nosuch"]), []);
});

Deno.test("humanBytes() writes sizes as Redis does", () => {
  const cases: [number, string][] = [
    [0, "0B"],
    [1023, "1023B"],
    [1024, "1.00K"],
    [1536, "1.50K"],
    [1024 ** 2, "1.00M"],
    [2.5 * 1024 ** 3, "2.50G"],
    [1024 ** 4, "1.00T"],
    [1024 ** 5 * 3, "3.00P"],
  ];
  for (const [bytes, text] of cases) assert.equal(humanBytes(bytes), text);
});

Deno.test("latencyStats() has disjoint buckets that sum up to what was timed", () => {
  const memory = createMetricsMemory(2);
  const first = new WorkerMetrics(memory, 0), second = new WorkerMetrics(memory, 1);
  const ms = 1e6;
  for (let i = 0; i < 96; i++) first.observe(0.002 * ms, 1, 1);
  second.observe(3 * ms, 1, 1);
  second.observe(7 * ms, 1, 1);
  second.observe(30 * ms, 1, 1);
  second.observe(500 * ms, 1, 1);
  const stats = latencyStats(new Metrics(memory).latency());
  assert.deepEqual(stats.histogram, {
    "<1ms": 96,
    "<5ms": 1,
    "<10ms": 1,
    "<50ms": 1,
    "<100ms": 0,
    ">=100ms": 1,
  });
  assert.equal(stats.p50_less_than_1ms, true);
  assert.ok(Math.abs(stats.p50_latency_us - 2) < 0.1, `${stats.p50_latency_us}`);
  assert.ok(Math.abs(stats.p99_latency_us / 30_000 - 1) < 0.05, `${stats.p99_latency_us}`);
  assert.equal(stats.p99_tail_events, 1);
  assert.ok(Math.abs(stats.avg_latency_us - (96 * 2 + 540_000) / 100) < 1);
});

Deno.test("latencyStats() counts the commands of 100 ms or more as tail events", () => {
  const memory = createMetricsMemory(1);
  const worker = new WorkerMetrics(memory, 0);
  const tailEvents = (): number => latencyStats(new Metrics(memory).latency()).p99_tail_events;
  for (let i = 1; i <= 900; i++) worker.observe(i * 1e5, 1, 1);
  assert.equal(tailEvents(), 0);
  for (let i = 0; i < 50; i++) worker.observe(150e6, 1, 1);
  assert.equal(tailEvents(), 50);
});

Deno.test("latencyStats() returns zeros without samples", () => {
  const stats = latencyStats(new Metrics(createMetricsMemory(1)).latency());
  assert.equal(stats.p99_latency_us, 0);
  assert.equal(stats.p99_tail_events, 0);
  assert.equal(Object.values(stats.histogram).reduce((a, b) => a + b), 0);
});

interface TestSession extends Session {
  killed: number;
}

function session(id: number, changed: Partial<Session> = {}): TestSession {
  return {
    id,
    address: `127.0.0.1:${5000 + id}`,
    localAddress: "127.0.0.1:6379",
    createdAtMs: 10_000,
    lastCommandAtMs: 15_500,
    lastCommand: "get",
    commandCount: 0,
    protocolVersion: 2,
    database: 3,
    databaseVersion: 0,
    databaseNumber: 3,
    isAuthenticated: true,
    isGlide: false,
    user: "default",
    permissions: null,
    permissionsVersion: 0,
    name: "me",
    libraryName: "lib",
    libraryVersion: "1.2",
    replyMode: 0,
    consistency: null,
    isNoTouch: false,
    isNoEvict: false,
    isMonitor: false,
    transaction: null,
    subscriptions: null,
    tracking: null,
    speaksJson: false,
    push: () => {},
    isClosing: false,
    isWaiting: false,
    hasInputEnded: false,
    readMode: 0,
    readDeadlineMs: 0,
    pastWaits: null,
    hasWritten: false,
    forwardedReplies: null,
    killed: 0,
    kill() {
      this.killed++;
    },
    bufferedBytes: () => ({ input: 7, output: 9 }),
    ...changed,
  };
}

Deno.test("clientLine() shows the session's state", () => {
  const line = clientLine(session(4), 20_000);
  const fields = new Map(
    line.split(" ").map((field) => {
      const at = field.indexOf("=");
      return [field.slice(0, at), field.slice(at + 1)];
    }),
  );
  const expected = {
    id: "4",
    addr: "127.0.0.1:5004",
    laddr: "127.0.0.1:6379",
    name: "me",
    age: "10",
    idle: "4",
    db: "3",
    qbuf: "7",
    omem: "9",
    cmd: "get",
    user: "default",
    resp: "2",
    "lib-name": "lib",
    "lib-ver": "1.2",
  };
  for (const [name, value] of Object.entries(expected)) assert.equal(fields.get(name), value, name);
  assert.ok(clientLine(session(4, { lastCommand: "" }), 0).includes(" cmd=NULL "));
  assert.ok(clientLine(session(4), 0).includes(" age=0 idle=0 "), "a clock set back");
});

Deno.test("matchesFilter() is true only if every filter matches", () => {
  const one = session(4);
  const now = 20_000;
  const chosen = (...conditions: ClientFilter[]) => matchesFilter(one, conditions.flat(), now);
  assert.ok(chosen());
  assert.ok(
    chosen(by("ID", [1, 4]), by("TYPE", "normal"), by("USER", "default"), by("MAXAGE", 10)),
  );
  assert.ok(!chosen(by("ID", [1, 4]), by("TYPE", "pubsub")));
  assert.ok(!chosen(by("ID", [])));
  assert.ok(!chosen(by("ADDR", "127.0.0.1:1")));
  assert.ok(chosen(by("LADDR", "127.0.0.1:6379")));
  assert.ok(!chosen(by("LADDR", "127.0.0.1:5004")));
  assert.ok(!chosen(by("USER", "other")));
  assert.ok(!chosen(by("MAXAGE", 11)));
  assert.ok(!chosen(by("ID", [4], true)));
});

function by(
  criterion: ClientFilter[number]["criterion"],
  operand: ClientFilter[number]["operand"],
  isNegated = false,
): ClientFilter {
  return [{ criterion, operand, isNegated }];
}

Deno.test("isClientName() rejects characters that would break a line", () => {
  for (const good of ["", "a", "!~", "a=b"]) {
    assert.ok(isClientName(new TextEncoder().encode(good)), good);
  }
  for (const bad of [" ", "a b", "a\nb", "\x7f", "é", "\0"]) {
    assert.ok(!isClientName(new TextEncoder().encode(bad)), JSON.stringify(bad));
  }
});

Deno.test("answerClientKill() kills and counts all matching clients except the caller", () => {
  const all = [session(1), session(2), session(3, { user: "other" })];
  const sessions: Sessions = new Map(all.map((each) => [each.id, each]));
  const question = { filter: by("USER", "default"), callerId: 2, nowMs: 0 };
  assert.deepEqual(answerClientKill(sessions, question), { count: 2, includesCaller: true });
  assert.deepEqual(all.map((each) => each.killed), [1, 0, 0]);
  const skipping = { filter: by("ID", [2], true), callerId: 2, nowMs: 0 };
  assert.deepEqual(answerClientKill(sessions, skipping), { count: 2, includesCaller: false });
  assert.deepEqual(all.map((each) => each.killed), [2, 0, 1]);
  assert.deepEqual(answerClientList(sessions, skipping).lines.map(({ id }) => id), [1, 3]);
});

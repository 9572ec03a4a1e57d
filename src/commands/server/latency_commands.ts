// LATENCY and its subcommands: command latency histograms and latency spikes.
import { toWallMs } from "../../clock.ts";
import { writeValue } from "../context/reply_value.ts";
import { type CommandRow, defineCommands } from "../define_command.ts";
import { firstBucketFromPowerOfTwo, type Latency } from "../../telemetry/histogram.ts";
import type { ReplyWriter } from "../../protocol/reply_writer.ts";
import type { CommandContext } from "../context/context.ts";
import {
  type EventHistory,
  type LatencyQuestion,
  mergeEvents,
} from "../../telemetry/latency_events.ts";
import { latencyAdvice, latencyGraph } from "../../telemetry/latency_report.ts";
import { askWorkers } from "../context/worker_answers.ts";

/** LATENCY HISTOGRAM's buckets end at powers of two of nanoseconds, from 1 µs to about 34 s. */
const EXPONENT_FIRST = 10;
const EXPONENT_LAST = 35;

/**
 * LATENCY LATEST. For each event: its name, the time and ms of its last spike, and the worst ms.
 */
function latest(c: CommandContext): void {
  queryWorkers(c, { resets: null }, (reply, events) => {
    reply.array(events.length);
    for (const { event, maxMs, moments } of events) {
      const last = moments.at(-1)!;
      writeValue(reply, [event, last.atS, last.ms, maxMs]);
    }
  });
}

/** LATENCY HISTORY event */
function history(c: CommandContext): void {
  const name = c.argText(2).toLowerCase();
  queryWorkers(c, { resets: null }, (reply, events) => {
    const moments = events.find(({ event }) => event === name)?.moments ?? [];
    writeValue(reply, moments.map(({ atS, ms }) => [atS, ms]));
  });
}

/** LATENCY RESET [event ...] */
function reset(c: CommandContext): void {
  const resets: string[] = [];
  for (let i = 2; i < c.argCount; i++) resets.push(c.argText(i));
  queryWorkers(c, { resets }, (reply, events) => reply.integer(events.length));
}

/** LATENCY GRAPH event */
function graph(c: CommandContext): void {
  const requested = c.argText(2), nowS = Math.floor(toWallMs(c.nowMs) / 1000);
  queryWorkers(c, { resets: null }, (reply, events) => {
    const found = events.find(({ event }) => event === requested.toLowerCase());
    if (found === undefined) reply.error(`ERR No samples available for event '${requested}'`);
    else reply.verbatim(latencyGraph(found, nowS));
  });
}

/** LATENCY DOCTOR */
function doctor(c: CommandContext): void {
  const nowS = Math.floor(toWallMs(c.nowMs) / 1000),
    thresholdMs = c.services.settings.latencyThresholdMs;
  queryWorkers(c, { resets: null }, (reply, events) => {
    reply.verbatim(latencyAdvice(events, thresholdMs, nowS));
  });
}

/** LATENCY HISTOGRAM [command ...]. A container command selects all its subcommands. */
function histogram(c: CommandContext): void {
  const { commandNames, metrics } = c.services;
  const chosen = new Set<number>();
  for (let i = 2; i < c.argCount; i++) {
    const name = c.argText(i).toLowerCase(), { length } = name;
    commandNames.forEach((each, number) => {
      const endsWord = each.length === length || each.length > length && each[length] === "|";
      if (endsWord && each.startsWith(name)) chosen.add(number);
    });
  }
  const requested = c.argCount === 2 ? commandNames.map((_, number) => number) : [...chosen];
  const reported = requested.map((number) => ({
    number,
    latency: metrics.commands.latency(number),
  }))
    .filter(({ latency }) => latency.timed > 0);
  c.reply.map(reported.length);
  for (const { number, latency } of reported) {
    c.reply.bulkText(commandNames[number]);
    replyHistogram(c.reply, latency);
  }
}

function replyHistogram(reply: ReplyWriter, latency: Latency): void {
  const steps = cumulativeBuckets(latency);
  reply.map(2);
  reply.bulkText("calls");
  reply.integer(latency.timed);
  reply.bulkText("histogram_usec");
  reply.map(steps.length);
  for (const [us, count] of steps) {
    reply.integer(us);
    reply.integer(count);
  }
}

/** Returns cumulative counts by upper bound in µs. Buckets that add nothing are omitted. */
function cumulativeBuckets(latency: Latency): [us: number, count: number][] {
  const steps: [number, number][] = [];
  let count = 0, bucket = 0, reported = 0;
  for (let exponent = EXPONENT_FIRST; exponent <= EXPONENT_LAST; exponent++) {
    const end = exponent === EXPONENT_LAST
      ? latency.counts.length
      : firstBucketFromPowerOfTwo(exponent);
    for (; bucket < end; bucket++) count += latency.counts[bucket];
    if (count === reported) continue;
    // Redis reports the upper edge of its own bucket, whose width is 1/128 of the value.
    const edgeNs = 2 ** exponent + 2 ** (exponent - 7) - 1;
    steps.push([Math.floor(edgeNs / 1000), count]);
    reported = count;
  }
  return steps;
}

function queryWorkers(
  c: CommandContext,
  question: LatencyQuestion,
  finish: (reply: ReplyWriter, events: readonly EventHistory[]) => void,
): void {
  askWorkers<readonly EventHistory[]>(c, "latency-events", question, (reply, answers) => {
    finish(reply, mergeEvents(answers));
  });
}

const LATENCY_SUBCOMMAND = {
  flags: ["admin", "noscript", "loading", "stale", "slow", "asks_workers"],
  since: "2.8.13",
  complexity: "O(1)",
  tips: "nondeterministic_output request_policy:all_nodes response_policy:special",
} as const;

const LATENCY_SUBCOMMANDS: readonly CommandRow[] = [
  {
    ...LATENCY_SUBCOMMAND,
    name: "latency|doctor",
    summary: "Return a readable report of latency events",
    run: doctor,
  },
  {
    ...LATENCY_SUBCOMMAND,
    name: "latency|graph",
    syntax: "event",
    summary: "Return an ASCII graph of a latency event",
    run: graph,
  },
  {
    ...LATENCY_SUBCOMMAND,
    name: "latency|histogram",
    syntax: "[command...]",
    since: "7.0.0",
    complexity: "O(N)",
    summary: "Return the latency distribution of commands",
    run: histogram,
  },
  {
    ...LATENCY_SUBCOMMAND,
    name: "latency|history",
    syntax: "event",
    summary: "Return the samples of a latency event",
    run: history,
  },
  {
    ...LATENCY_SUBCOMMAND,
    name: "latency|latest",
    summary: "Return the latest and the worst sample of each latency event",
    run: latest,
  },
  {
    ...LATENCY_SUBCOMMAND,
    name: "latency|reset",
    syntax: "[event...]",
    tips: "request_policy:all_nodes response_policy:agg_sum",
    summary: "Delete the samples of latency events",
    run: reset,
  },
];

export const LATENCY_COMMANDS = defineCommands("server", [
  {
    name: "latency",
    since: "2.8.13",
    summary: "Latency monitoring commands",
    subcommands: LATENCY_SUBCOMMANDS,
  },
]);

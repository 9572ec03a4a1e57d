// An open-loop load generator. Clients connect one after another, and each sends requests at a
// steady rate. Results are reported per interval.
//
// Latency is measured from the time a request was due, which avoids coordinated omission.
import { bucketOf, BUCKETS, Latency } from "../../telemetry/histogram.ts";
import type { ClientOptions } from "../client/client_options.ts";
import { type ClientSocket, encodeRequest } from "../client/socket.ts";
import { awaitLastReplies, PacedConnection } from "../client/open_loop.ts";
import { ReplyScanner } from "../client/reply_scanner.ts";
import { sleep } from "../../runtime/sleep.ts";

export interface PacedOptions extends ClientOptions {
  readonly clients: number;
  /** New clients per second. */
  readonly arrivals: number;
  /** Requests per second per client. */
  readonly rate: number;
  readonly seconds: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly ttl: number;
}

/** The results of one interval. Latencies are in µs. */
export interface LoadInterval {
  /** The end of the interval, counted from the start of the load. */
  readonly seconds: number;
  readonly clients: number;
  readonly requests: number;
  readonly errors: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

const TICK_MS = 5;
const INTERVALS_MAX = 60;
const READ_BYTES = 1024;
/** One request in this many is a write. */
const WRITE_EVERY = 5;

class LatencyRecorder {
  readonly #counts = new Float64Array(BUCKETS);
  requests = 0;
  errors = 0;
  #sumNs = 0;
  #maxMs = 0;

  add(ms: number): void {
    this.#counts[bucketOf(ms * 1e6)]++;
    this.#sumNs += ms * 1e6;
    this.#maxMs = Math.max(this.#maxMs, ms);
    this.requests++;
  }

  end(seconds: number, clients: number): LoadInterval {
    const latency = new Latency(this.#counts, this.#sumNs, this.requests);
    const { requests, errors } = this, max = this.#maxMs * 1000;
    const [p50, p99] = [0.5, 0.99].map((part) => Math.min(max, latency.percentileUs(part)));
    return { seconds, clients, requests, errors, p50, p99, max };
  }
}

/**
 * Runs the load and returns its totals. `open` connects a client, and `onInterval` is called at the
 * end of each interval.
 */
export async function runPacedLoad(
  options: PacedOptions,
  open: () => Promise<ClientSocket>,
  onInterval: (interval: LoadInterval) => void,
): Promise<LoadInterval> {
  const { clients, arrivals, rate, seconds } = options, startMs = performance.now();
  const all = new LatencyRecorder(),
    connections = new Set<PacedConnection>(),
    sockets: ClientSocket[] = [];
  let times = new LatencyRecorder(), isOver = false, opened = 0;
  const recordInBoth = (note: (times: LatencyRecorder) => void) => [all, times].forEach(note);

  const run = async () => {
    const socket = await open(), scanner = new ReplyScanner("resp", -1);
    const readBuffer = new Uint8Array(READ_BYTES);
    const connection = new PacedConnection({ socket, scanner, readBuffer }, (dueAtMs, nowMs) => {
      recordInBoth((each) => each.add(nowMs - dueAtMs));
      recordInBoth((each) => each.errors += scanner.errors);
      scanner.errors = 0;
    });
    sockets.push(socket);
    connections.add(connection);
    void connection.ended.then(() => {
      // The client's unanswered requests are lost.
      if (!isOver) recordInBoth((each) => each.errors += Math.max(1, connection.pendingCount));
      connections.delete(connection);
    });
    // Start at a random offset, so that clients that connected together do not send together.
    for (
      let count = 0, atMs = performance.now() + Math.random() * 1000 / rate;;
      count++, atMs += 1000 / rate
    ) {
      await sleep(Math.max(0, atMs - performance.now()));
      if (isOver || !connections.has(connection)) return;
      await connection.send(requestOf(options, count), atMs);
    }
  };

  const intervalS = Math.max(1, Math.ceil(seconds / INTERVALS_MAX));
  for (let nextS = intervalS;;) {
    const passedS = (performance.now() - startMs) / 1000;
    for (; opened < Math.min(clients, passedS * arrivals + 1); opened++) {
      void run().catch(() => recordInBoth((each) => each.errors++));
    }
    if (passedS >= nextS) {
      onInterval(times.end(nextS, connections.size));
      times = new LatencyRecorder();
      nextS += intervalS;
    }
    if (passedS >= seconds) break;
    await sleep(TICK_MS);
  }
  isOver = true;
  const unanswered = await awaitLastReplies(connections), reached = connections.size;
  recordInBoth((each) => each.errors += unanswered);
  for (const socket of sockets) socket.close();
  return all.end(seconds, reached);
}

function requestOf({ keys, valueBytes, ttl }: PacedOptions, count: number): Uint8Array {
  const key = `bench:${String(Math.floor(Math.random() * keys)).padStart(10, "0")}`;
  return encodeRequest(
    count % WRITE_EVERY === 0
      ? ["SET", key, "v".repeat(valueBytes), "EX", String(ttl)]
      : ["GET", key],
  );
}

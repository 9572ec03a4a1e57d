// Many clients that come one after the other and each send requests at a steady rate, for as long as one asks; what the
// server was like is reported by interval. It knows no report's form.
//
// A time counts from when its request was due: one that a slow server holds back is not left out.
import { bucketOf, BUCKETS, Latency } from "../../telemetry/histogram.ts";
import type { ClientOptions } from "../client/client_options.ts";
import { type ClientSocket, encodeRequest } from "../client/socket.ts";
import { awaitLastReplies, PacedConnection } from "../client/open_loop.ts";
import { ReplyScanner } from "../client/reply_scanner.ts";

export interface PacedOptions extends ClientOptions {
  readonly clients: number;
  /** How many clients come in a second. */
  readonly arrivals: number;
  /** Requests of each client in a second. */
  readonly rate: number;
  readonly seconds: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly ttl: number;
}

/** What one interval came to. Times in µs. */
export interface LoadInterval {
  /** Its end, since the start. */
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
/** Every so many requests one writes. */
const WRITE_EVERY = 5;

class Times {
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

/** Runs the load. `open` connects a client; `onInterval` is called with each interval as it ends. Gives all of them together. */
export async function runPacedLoad(
  options: PacedOptions,
  open: () => Promise<ClientSocket>,
  onInterval: (interval: LoadInterval) => void,
): Promise<LoadInterval> {
  const { clients, arrivals, rate, seconds } = options, startMs = performance.now();
  const all = new Times(), connections = new Set<PacedConnection>(), sockets: ClientSocket[] = [];
  let times = new Times(), isOver = false, opened = 0;
  const both = (note: (times: Times) => void) => [all, times].forEach(note);

  const run = async () => {
    const socket = await open(), scanner = new ReplyScanner("resp", -1);
    const readBuffer = new Uint8Array(READ_BYTES);
    const connection = new PacedConnection({ socket, scanner, readBuffer }, (dueAtMs, nowMs) => {
      both((each) => each.add(nowMs - dueAtMs));
      both((each) => each.errors += scanner.errors);
      scanner.errors = 0;
    });
    sockets.push(socket);
    connections.add(connection);
    void connection.ended.then(() => {
      // Its unanswered requests are lost.
      if (!isOver) both((each) => each.errors += Math.max(1, connection.pendingCount));
      connections.delete(connection);
    });
    // Clients that connected together must not send together.
    for (
      let count = 0, atMs = performance.now() + Math.random() * 1000 / rate;;
      count++, atMs += 1000 / rate
    ) {
      await until(atMs);
      if (isOver || !connections.has(connection)) return;
      await connection.send(requestOf(options, count), atMs);
    }
  };

  const intervalS = Math.max(1, Math.ceil(seconds / INTERVALS_MAX));
  for (let nextS = intervalS;;) {
    const passedS = (performance.now() - startMs) / 1000;
    for (; opened < Math.min(clients, passedS * arrivals + 1); opened++) {
      void run().catch(() => both((each) => each.errors++));
    }
    if (passedS >= nextS) {
      onInterval(times.end(nextS, connections.size));
      times = new Times();
      nextS += intervalS;
    }
    if (passedS >= seconds) break;
    await new Promise((resolve) => setTimeout(resolve, TICK_MS));
  }
  isOver = true;
  const unanswered = await awaitLastReplies(connections), reached = connections.size;
  both((each) => each.errors += unanswered);
  for (const socket of sockets) socket.close();
  return all.end(seconds, reached);
}

function until(atMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, Math.max(0, atMs - performance.now())));
}

function requestOf({ keys, valueBytes, ttl }: PacedOptions, count: number): Uint8Array {
  const key = `bench:${String(Math.floor(Math.random() * keys)).padStart(10, "0")}`;
  return encodeRequest(
    count % WRITE_EVERY === 0
      ? ["SET", key, "v".repeat(valueBytes), "EX", String(ttl)]
      : ["GET", key],
  );
}

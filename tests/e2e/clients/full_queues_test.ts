// suite: long
// Job queues fill a server under noeviction, next to a burst of writes. It is killed, and every accepted job still runs.
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { Queue, Worker } from "bullmq";
import { until } from "../../support/polling.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { needs } from "../../support/needs.ts";
import { connect } from "../../support/clients/resp_client.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";

const JOB_SIZES = [1_000_000, 100_000, 20_000, ...new Array<number>(24).fill(100), 1000, 10_000];
const REJECTIONS = 50;
const BURST_VALUE = "b".repeat(100_000);

class QueueServer implements AsyncDisposable {
  readonly #data = new DataDirectory();
  #server: RunningServer | null = null;
  #burst: Promise<unknown> = Promise.resolve();

  get port(): number {
    return this.#server!.port;
  }

  /** Starts the server, or kills it and starts it again on the same port. */
  async restart(): Promise<void> {
    const port = this.#server === null ? {} : { port: this.port };
    await this.#server?.kill();
    await this.#burst;
    const memory = ["--maxmemory", "32mb", "--maxmemory-policy", "noeviction"];
    const flags = [...this.#data.flags("always"), ...memory];
    this.#server = await startServer({ workers: 2, flags, ...port });
    // It ends with the server.
    this.#burst = this.#writeBurst().catch(() => {});
  }

  async command(...words: string[]): Promise<void> {
    using client = await connect(this.port);
    await client.command(...words);
  }

  async #writeBurst(): Promise<void> {
    using client = await connect(this.port);
    const keys = Array.from({ length: 8 }, (_, i) => `burst:${i}`);
    for (;;) {
      await client.pipeline([...keys.map((key) => ["SET", key, BURST_VALUE]), ["DEL", ...keys]]);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server?.kill();
    await this.#burst;
    this.#data[Symbol.dispose]();
  }
}

/** A server with 4 MB that the test can free, as an operator would to get a full queue moving. */
async function startWithBallast(): Promise<QueueServer> {
  const server = new QueueServer();
  await server.restart();
  await server.command("SETRANGE", "ballast", "4000000", "x");
  return server;
}

/** Fails if no further job runs for a while. */
async function untilAllRan(accepted: readonly number[], ran: ReadonlySet<number>): Promise<void> {
  const missing = () => accepted.filter((id) => !ran.has(id));
  for (let left = missing().length; left > 0; left = missing().length) {
    await until(
      () => `the other ${left} of ${accepted.length} jobs run: ${missing()}`,
      () => Promise.resolve(missing().length < left),
    );
  }
}

Deno.test({
  name: "BullMQ runs every job that a full server has accepted",
  // The client's reconnection timers outlive the server.
  sanitizeOps: false,
  sanitizeResources: false,
  async fn() {
    await using server = await startWithBallast();
    const connection = { host: "127.0.0.1", port: server.port, maxRetriesPerRequest: null };
    const queue = new Queue("jobs", { connection }).on("error", () => {});
    const accepted: number[] = [], ran = new Set<number>();
    for (let id = 0; id - accepted.length < REJECTIONS; id++) {
      const size = JOB_SIZES[id % JOB_SIZES.length];
      const options = { delay: id % 2 === 0 ? 500 : 0, removeOnComplete: true };
      await queue.add("job", { id, size, payload: "x".repeat(size) }, options).then(
        () => accepted.push(id),
        (error) => assert.match(error.message, /OOM/),
      );
    }
    await queue.close();
    const worker = new Worker("jobs", ({ data: { id, size, payload } }) => {
      if (payload.length === size) ran.add(id);
      return Promise.resolve();
    }, {
      connection,
      concurrency: 4,
      lockDuration: 2000,
      stalledInterval: 1000,
      maxStalledCount: 100,
      runRetryDelay: 100,
      drainDelay: 1,
    }).on("error", () => {});
    try {
      // Meanwhile it promotes the delayed jobs at full memory.
      await new Promise((resolve) => setTimeout(resolve, 1500));
      await server.command("DEL", "ballast");
      await until("some jobs run", () => Promise.resolve(ran.size > 50));
      await server.restart();
      await untilAllRan(accepted, ran);
      console.log(`${accepted.length} jobs`);
    } finally {
      await worker.close(true);
    }
  },
});

Deno.test({
  name: "Sidekiq runs every job that a full server has accepted",
  ...needs("sidekiq"),
  async fn() {
    await using server = await startWithBallast();
    const script = fileURLToPath(new URL("sidekiq_jobs.rb", import.meta.url));
    const env = { REDIS_URL: `redis://127.0.0.1:${server.port}` };
    const idsIn = (text: string, verb: string) =>
      [...text.matchAll(new RegExp(`^${verb} (\\d+)\\n`, "gm"))].map(([, id]) => Number(id));
    const args = [script, ...JOB_SIZES.map(String)];
    const { code, stdout, stderr } = await new Deno.Command("ruby", { args, env }).output();
    assert.equal(code, 0, new TextDecoder().decode(stderr));
    const accepted = idsIn(new TextDecoder().decode(stdout), "accepted"), ran = new Set<number>();
    assert.ok(accepted.length > 500);
    // Sidekiq pops a job before it runs or enqueues it, so a crash or OOM at that moment loses it on any server.
    await server.restart();
    await server.command("DEL", "ballast");
    await using worker = new Deno.Command("sidekiq", { args: ["-r", script], env, stdout: "piped" })
      .spawn();
    const reading = (async () => {
      let output = "";
      for await (const text of worker.stdout.pipeThrough(new TextDecoderStream())) {
        output += text;
        for (const id of idsIn(output, "ran")) ran.add(id);
        output = output.slice(output.lastIndexOf("\n") + 1);
      }
    })();
    await untilAllRan(accepted, ran).finally(() => worker.kill("SIGKILL"));
    await Promise.all([reading, worker.status]);
    console.log(`${accepted.length} jobs`);
  },
});

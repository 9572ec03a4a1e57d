// Third-party Redis Cluster clients. Each discovers the nodes from one seed, and keeps its slot map
// while slots move.
import assert from "node:assert/strict";
import { createCluster } from "redis";
import { pythonWith } from "../needs.ts";

const WAIT_MS = 20_000;
const REQUESTS = 2000;

/** Sets and gets the key on each input line, and prints the value. */
const PYTHON_CLIENT = `
import sys, time
from redis.cluster import RedisCluster

client = RedisCluster(host="127.0.0.1", port=int(sys.argv[1]))
for line in sys.stdin:
    key, value = line.split()
    end = time.monotonic() + ${WAIT_MS / 1000}
    while True:
        try:
            client.set(key, value)
            print(client.get(key).decode(), flush=True)
            break
        except Exception:
            if time.monotonic() > end:
                raise
            time.sleep(0.1)
`;

/** A program that prints one line for each line of its input. */
export class LineClient implements AsyncDisposable {
  readonly #process: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #output: ReadableStreamDefaultReader<string>;

  constructor(readonly program: string, ...args: (string | number)[]) {
    const options = { args: args.map(String), stdin: "piped", stdout: "piped" } as const;
    this.#process = new Deno.Command(program, options).spawn();
    this.#input = this.#process.stdin.getWriter();
    this.#output = this.#process.stdout.pipeThrough(new TextDecoderStream()).getReader();
  }

  async ask(line: string): Promise<string> {
    await this.#input.write(new TextEncoder().encode(`${line}\n`));
    let printed = "";
    while (!printed.endsWith("\n")) {
      const { value: piece, done } = await this.#output.read();
      assert.ok(!done, `${this.program} has ended at ${line}`);
      printed += piece;
    }
    return printed.trim();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#input.close().catch(() => {});
    await this.#output.cancel();
    await this.#process.status;
  }
}

/** redis-py, in a process of its own. */
export class PythonClusterClient extends LineClient {
  constructor(port: number) {
    super(pythonWith("redis")!, "-c", PYTHON_CLIENT, port);
  }

  async use(key: string, value: string): Promise<void> {
    assert.equal(await this.ask(`${key} ${value}`), value, `redis-py, ${key}`);
  }
}

/** node-redis. */
export class NodeClusterClient implements AsyncDisposable {
  readonly #client;

  constructor(port: number) {
    this.#client = createCluster({ rootNodes: [{ socket: { host: "127.0.0.1", port } }] });
    this.#client.on("error", () => {});
  }

  async use(key: string, value: string): Promise<void> {
    if (!this.#client.isOpen) await this.#client.connect();
    assert.equal(await this.#client.set(key, value), "OK", `node-redis, ${key}`);
    assert.equal(await this.#client.get(key), value, `node-redis, ${key}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#client.destroy();
    return Promise.resolve();
  }
}

/** Exercises the keys with Redis's command-line programs. */
export async function useRedisPrograms(port: number, keys: readonly string[]): Promise<void> {
  for (const key of keys) {
    const [set, get] = [["SET", key, "by-cli"], ["GET", key]];
    assert.match(await output("redis-cli", "-c", "-p", String(port), ...set!), /OK/, key);
    assert.match(await output("redis-cli", "-c", "-p", String(port), ...get!), /by-cli/, key);
  }
  const args = ["--cluster", "-p", String(port), "-t", "set", "-n", String(REQUESTS), "-q"];
  const said = await output("redis-benchmark", ...args);
  assert.match(said, /2 master nodes[^]*SET: .* requests per second/);
}

async function output(program: string, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await new Deno.Command(program, { args }).output();
  return new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
}

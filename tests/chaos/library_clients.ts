// Twelve clients that write to shard group 1 while it fails: redis-py, ioredis and node-redis, in
// Sentinel and cluster mode, connected before a fault or started during it.
//
// They use the libraries' default options. As an application would, each repeats a failed write,
// and creates its client again only if that has never connected.
//
// They run in two processes, until their input ends. The input line `START PORTS KEYS` starts a set of clients, and replaces
// the earlier set of that name. Each attempt prints the client's name, a tab, and `ok` or the error.
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { pythonWith } from "../support/needs.ts";
import { until } from "../support/polling.ts";

export const CLIENT_NAMES = ["redis-py", "ioredis", "node-redis"].flatMap((library) =>
  ["Sentinel", "cluster"].flatMap((mode) =>
    ["before", "during"].map((start) => `${library} ${mode} ${start}`)
  )
);

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));

export class LibraryClients implements Disposable {
  /** For each client, when it was started and when each of its writes succeeded. */
  readonly times = new Map<string, number[]>();
  readonly #lastErrors = new Map<string, string>();
  readonly #processes: ChildProcess[];
  readonly #keys: readonly string[];

  /** Sentinel clients write only the first key, which must stay in group 1. */
  constructor(
    keys: readonly string[],
    python = pythonWith("redis._parsers") ?? pythonWith("redis"),
  ) {
    if (python === null) throw new Error("the clients need Python 3 with the module redis");
    this.#keys = keys;
    const deno = ["run", "-A", "-c", pathOf("../deno.json"), pathOf("library_writers.ts")];
    this.#processes = [[python, "-B", pathOf("library_writers.py")], [Deno.execPath(), ...deno]]
      .map(([program, ...args]) =>
        spawn(program, args, { detached: true, stdio: ["pipe", "pipe", "inherit"] })
      );
    for (const { stdout } of this.#processes) {
      createInterface({ input: stdout! }).on("line", (line) => {
        const [name, result] = line.split("\t");
        if (result === "ok") this.times.get(name)!.push(performance.now());
        else this.#lastErrors.set(name, result);
      });
    }
  }

  /** Starts six clients, which try the ports in this order. */
  start(start: "before" | "during", ports: readonly number[]): void {
    for (const name of CLIENT_NAMES) {
      if (name.endsWith(start)) this.times.set(name, [performance.now()]);
    }
    for (const { stdin } of this.#processes) stdin!.write(`${start} ${ports} ${this.#keys}\n`);
  }

  /** Waits until every started client has begun and finished another write. */
  async untilAllWrite(): Promise<void> {
    const counts = new Map([...this.times].map(([name, times]) => [name, times.length]));
    const stuck = () =>
      [...counts.keys()].filter((name) => this.times.get(name)!.length < counts.get(name)! + 2);
    await until(
      () =>
        `these clients write:\n${
          stuck().map((name) => `${name}: ${this.#lastErrors.get(name)}`).join("\n")
        }`,
      () => stuck().length === 0,
    );
  }

  [Symbol.dispose](): void {
    for (const process of this.#processes) process.kill("SIGKILL");
  }
}

// Starts a real Redis or Valkey server on a free port, for tests that compare mayfly with it.
import { delimiter } from "node:path";
import { findProgram, type Need, needsFound } from "../needs.ts";
import { connect, plain } from "../clients/resp_client.ts";
import { freePort } from "./server.ts";

const START_TIMEOUT_MS = 60_000;

/** The releases that mayfly is compared with. Replies differ between minor versions. */
const REFERENCES = {
  redis: { program: "redis-server", version: "8.8", banner: "Redis server v=" },
  valkey: { program: "valkey-server", version: "9.1", banner: "Valkey server v=" },
  /** The oldest source that `mayfly import` supports. */
  oldest: { program: "redis-server", version: "6.2", banner: "Redis server v=" },
} as const;
export type Reference = keyof typeof REFERENCES;

let installed: Map<string, string> | undefined;

/** Returns the path of each version on PATH, by its banner and version. */
export function installedServers(): ReadonlyMap<string, string> {
  return installed ??= new Map(
    (Deno.env.get("PATH") ?? "").split(delimiter)
      .flatMap((folder) =>
        ["redis-server", "valkey-server"].map((name) => findProgram(name, folder))
      )
      .filter((path) => path !== null).map((path) => {
        const { stdout } = new Deno.Command(path, { args: ["--version"] }).outputSync();
        return [new TextDecoder().decode(stdout).split(" sha=")[0], path];
      }),
  );
}

/** Searches all of PATH, because a distribution's older server often comes first. */
export function locate(reference: Reference): string | null {
  const { version, banner } = REFERENCES[reference];
  return [...installedServers()].find(([name]) => name.startsWith(`${banner}${version}.`))?.[1] ??
    null;
}

/** Requires Redis 8.8, or Valkey 9.1, anywhere on PATH. */
export function needsReference(reference: Reference = "redis"): Need {
  const { program, version } = REFERENCES[reference];
  return needsFound(locate(reference) !== null, `${program} ${version}`);
}

export interface RedisOptions {
  /** An RDB file to load. */
  readonly file?: string;
  /** Enables the append-only file, as mayfly's WAL is enabled by default. */
  readonly isLogged?: boolean;
  /** The text of a config file, which the server may rewrite. */
  readonly config?: string;
  readonly flags?: readonly string[];
}

export interface RunningRedis {
  readonly port: number;
  /** Its working directory, with `redis.conf`. Removed when the server is disposed of. */
  readonly directory: string;
  [Symbol.asyncDispose](): Promise<void>;
}

/** Starts `program`, or the first `redis-server` on PATH, of any version. */
export function startRedis(
  options: RedisOptions & { readonly program?: string } = {},
): Promise<RunningRedis> {
  return start(options.program ?? "redis-server", options);
}

/** Starts Redis 8.8 or Valkey 9.1. The test must declare `needsReference()`. */
export function startReference(
  options: RedisOptions & { readonly reference?: Reference } = {},
): Promise<RunningRedis> {
  return start(locate(options.reference ?? "redis")!, options);
}

async function start(program: string, options: RedisOptions): Promise<RunningRedis> {
  const { file, isLogged = false, config = "", flags = [] } = options, port = freePort();
  const directory = await Deno.makeTempDir({ prefix: "mayfly-redis-" });
  if (file !== undefined) await Deno.copyFile(file, `${directory}/dump.rdb`);
  await Deno.writeTextFile(`${directory}/redis.conf`, config);
  const child = new Deno.Command(program, {
    args: [
      `${directory}/redis.conf`,
      ...["--port", `${port}`, "--bind", "127.0.0.1", "--save", "", "--dir", directory],
      ...["--repl-diskless-sync-delay", "0"],
      ...["--appendonly", isLogged ? "yes" : "no", ...flags],
    ],
    // SORT ALPHA follows the locale.
    env: { LC_ALL: "C" },
    stdin: "null",
    stdout: "null",
    stderr: "null",
  }).spawn();
  const deadlineMs = performance.now() + START_TIMEOUT_MS;
  for (;;) {
    try {
      using client = await connect(port);
      if (!String(plain(await client.command("PING"))).startsWith("-LOADING")) break;
    } catch (error) {
      if (performance.now() > deadlineMs) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return {
    port,
    directory,
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await child.status;
      await Deno.remove(directory, { recursive: true });
    },
  };
}

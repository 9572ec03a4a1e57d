// Runs the trained model in a process with its own dependency list, so that nothing else downloads
// its large library.
import { fileURLToPath } from "node:url";

const FOLDER = fileURLToPath(new URL("./trained/", import.meta.url));

export interface TrainedModel extends AsyncDisposable {
  readonly url: string;
  readonly pid: number;
}

/** Takes the flags of `deno task model`. The process ends when its standard input closes. */
export function spawnTrainedModel(
  flags: readonly string[],
  stdout: "inherit" | "piped",
): Deno.ChildProcess {
  return new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", "--config", `${FOLDER}deno.json`, `${FOLDER}main.ts`, ...flags],
    env: { ORT_DISABLE_TELEMETRY: "1" },
    stdin: "piped",
    stdout,
  }).spawn();
}

/** Resolves when the model listens. */
export async function startTrainedModel(port: number, ...flags: string[]): Promise<TrainedModel> {
  const child = spawnTrainedModel(["--trained", "--port", `${port}`, ...flags], "piped");
  const started = Promise.withResolvers<boolean>();
  const output = child.stdout.pipeTo(
    new WritableStream({
      write: () => started.resolve(true),
      close: () => started.resolve(false),
    }),
  );
  if (!await started.promise) throw new Error("Cannot start the trained model");
  return {
    url: `http://127.0.0.1:${port}`,
    pid: child.pid,
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all([child.stdin.close(), child.status, output]);
    },
  };
}

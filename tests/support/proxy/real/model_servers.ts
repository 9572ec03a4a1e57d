// Launchers of real model servers on loopback. A test declares `needs("ollama")`,
// `needs("llama-server")` or `needs("mlflow")` in its own file, which makes `.ci/run` install it.
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { findProgram } from "../../needs.ts";
import { until } from "../../polling.ts";
import { freePort } from "../../servers/free_port.ts";
import { type TinyModel, tinyModel } from "./tiny_model.ts";

type Variables = Record<string, string>;

const START_MS_MAX = 180_000;

/** A server keeps its port and its files when it is started again. */
export abstract class ModelServer implements AsyncDisposable {
  readonly port: number = freePort();
  readonly url: string = `http://127.0.0.1:${this.port}`;
  /** Standard output and standard error so far. */
  output = "";
  protected readonly folder: string = Deno.makeTempDirSync({ prefix: "mayfly-model-" });
  #running: { child: ChildProcess; closed: Promise<unknown> } | null = null;

  get isRunning(): boolean {
    return this.#running !== null && isAlive(this.#running.child);
  }

  get pid(): number {
    return this.#running!.child.pid!;
  }

  signal(signal: Deno.Signal): void {
    Deno.kill(this.pid, signal);
  }

  async stop(): Promise<void> {
    if (this.#running === null) return;
    const { child, closed } = this.#running;
    this.#running = null;
    // The process group includes Ollama's runners and MLflow's web server.
    if (isAlive(child)) Deno.kill(-child.pid!, "SIGKILL");
    await closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    Deno.removeSync(this.folder, { recursive: true });
  }

  /** Replaces the running process, and waits until a GET of `healthPath` succeeds. */
  protected async launch(
    [program, ...args]: string[],
    healthPath: string,
    variables: Variables = {},
  ): Promise<void> {
    await this.stop();
    const child = spawn(program, args, { ...this.#options(variables), detached: true });
    this.#running = { child, closed: once(child, "close") };
    for (const pipe of [child.stdout, child.stderr]) pipe.on("data", (text) => this.output += text);
    const isHealthy = async () => {
      if (!isAlive(child)) throw new Error(`${program} has ended:\n${this.output}`);
      const response = await fetch(this.url + healthPath).catch(() => null);
      await response?.body?.cancel();
      return response?.ok;
    };
    await until(() => `${program} serves:\n${this.output}`, isHealthy, Boolean, START_MS_MAX);
  }

  /** Returns a command's standard output. Throws if the command fails. */
  protected async run([program, ...args]: string[], variables: Variables): Promise<string> {
    const result = promisify(execFile)(program, args, this.#options(variables));
    result.child.stdin!.end();
    return (await result).stdout;
  }

  protected writeModel(model: TinyModel): string {
    const file = join(this.folder, `${model.kind}-${model.seed ?? 1}.gguf`);
    Deno.writeFileSync(file, tinyModel(model));
    return file;
  }

  #options(variables: Variables): { cwd: string; env: Variables } {
    const env = { PATH: Deno.env.get("PATH")!, HOME: this.folder, ...variables };
    return { cwd: this.folder, env };
  }
}

function isAlive({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode === null && signalCode === null;
}

export class Ollama extends ModelServer {
  start(): Promise<void> {
    return this.launch(["ollama", "serve"], "/", { OLLAMA_HOST: this.url, OLLAMA_NO_CLOUD: "1" });
  }

  /** Runs Ollama's command line against `url`, which may be that of a proxy. */
  command(args: string[], url: string = this.url): Promise<string> {
    return this.run(["ollama", ...args], { OLLAMA_HOST: url });
  }

  /** Creates or replaces a model. */
  async create(name: string, model: TinyModel, url: string = this.url): Promise<void> {
    const lines = [`FROM ${this.writeModel(model)}`, "PARAMETER num_thread 1"];
    if (model.kind === "chat") {
      lines.push('TEMPLATE "{{ range .Messages }}{{ .Content }};{{ end }}"');
    }
    Deno.writeTextFileSync(join(this.folder, "Modelfile"), lines.join("\n"));
    await this.command(["create", name], url);
  }
}

export class LlamaServer extends ModelServer {
  /** Serves this model in place of the previous one. The file's name includes the seed. */
  async start(model: TinyModel, flags: string[] = []): Promise<void> {
    await this.stop();
    await this.launch([
      ...["llama-server", "--model", this.writeModel(model), "--offline", "--threads", "1"],
      ...["--host", "127.0.0.1", "--port", `${this.port}`, ...flags],
      ...model.kind === "embed" ? ["--embeddings"] : [],
    ], "/health");
  }
}

const SAVE_LINEAR_MODEL = `
import sys, mlflow.sklearn, numpy
from sklearn.linear_model import LinearRegression
model = LinearRegression()
model.coef_, model.intercept_ = numpy.full(2, float(sys.argv[2])), 0.0
mlflow.sklearn.save_model(model, sys.argv[1], pip_requirements=[])
`;

export class Mlflow extends ModelServer {
  /** Serves a model that predicts `factor` times the sum of two columns, in place of the previous one. */
  async start(factor = 1): Promise<void> {
    const programs = dirname(findProgram("mlflow")!);
    const model = Deno.makeTempDirSync({ dir: this.folder });
    const variables = {
      PATH: programs + delimiter + Deno.env.get("PATH"),
      MLFLOW_DISABLE_TELEMETRY: "true",
    };
    await this.run(
      [join(programs, "python"), "-c", SAVE_LINEAR_MODEL, model, `${factor}`],
      variables,
    );
    const serve = ["mlflow", "models", "serve", "--model-uri", model, "--env-manager", "local"];
    await this.launch(
      [...serve, "--host", "127.0.0.1", "--port", `${this.port}`],
      "/ping",
      variables,
    );
  }
}

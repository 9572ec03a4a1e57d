// A reader of the proxy's guide, who saves its programs in an empty folder and types its commands.
import assert from "node:assert/strict";
import { delimiter, dirname, join } from "node:path";
import { type Example, examplesIn, outputPattern, readPage } from "../manual.ts";
import { freePort } from "../servers/free_port.ts";
import { ROOT } from "../servers/serve_task.ts";
import { ShellProcess } from "../servers/shell_process.ts";

/** A code block whose first line is a comment with its file's name. */
const PROGRAM = /^```\w+\n(?:#|\/\/) (\w+\.\w+)\n([^]*?)^```$/gm;
const SERVER = /^(?:deno task serve|llama-server|mlflow models serve)/;

export interface GuideSetup {
  /** The path of the Python that has the section's packages. */
  readonly python?: string;
  /** The URL that stands in for Ollama and for all hosted providers. */
  readonly upstream?: string;
}

export class GuideReader implements AsyncDisposable {
  readonly folder: string = Deno.makeTempDirSync({ prefix: "mayfly-guide-" });
  readonly #servers = new Map<string, ShellProcess>();
  readonly #ports: Record<string, string> = Object.fromEntries(
    [5001, 6379, 7171, 7272, 8000].map((port) => [port, String(freePort())]),
  );

  constructor(readonly setup: GuideSetup) {}

  /** Runs a section, and checks the output of each command. Its servers keep running. */
  async follow(heading: string): Promise<void> {
    const text = readPage("docs/proxy.md").split(`\n## ${heading}\n`)[1].split("\n## ")[0]
      .replace(/\b\d{4}\b/g, (port) => this.#ports[port] ?? port)
      .replace(/https:\/\/[\w.]+|http:\/\/127\.0\.0\.1:11434/g, this.setup.upstream ?? "");
    for (const [, name, program] of text.matchAll(PROGRAM)) {
      Deno.writeTextFileSync(join(this.folder, name), program);
    }
    const steps = examplesIn(text).flat();
    assert.notEqual(steps.length, 0);
    for (const step of steps) await this.#type(step);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.values().map((server) => server[Symbol.asyncDispose]()));
    Deno.removeSync(this.folder, { recursive: true });
  }

  /** A command that starts a server first stops the previous one of its kind. */
  async #type({ command, output }: Example): Promise<void> {
    const expected = `^${outputPattern(output).join("\n")}$`, kind = SERVER.exec(command)?.[0];
    if (kind === undefined) {
      const client = this.#start(command);
      assert.equal(await client.exit, 0, `${command}\n${client.output}`);
      return assert.match(client.output.trimEnd(), new RegExp(expected));
    }
    await this.#servers.get(kind)?.[Symbol.asyncDispose]();
    const server = this.#start(command);
    this.#servers.set(kind, server);
    await server.untilPrinted(new RegExp(expected, "m"));
  }

  #start(command: string): ShellProcess {
    const { python } = this.setup;
    const line = command.replace(/^deno/, '"$DENO"').replace(/^python/, "python3")
      .replace(/^node/, '"$DENO" run -qA -c "$ROOT/tests/deno.json"');
    return new ShellProcess(`cd "$FOLDER" && exec ${line}`, {
      ROOT,
      FOLDER: command.startsWith("deno") ? ROOT : this.folder,
      ...python && { PATH: dirname(python) + delimiter + Deno.env.get("PATH") },
      MAYFLY_PORT: this.#ports[6379],
      MAYFLY_HTTP_PORT: this.#ports[7171],
      MAYFLY_PROXY_PORT: this.#ports[7272],
      MAYFLY_DATA_DIR: join(this.folder, "data"),
      OPENAI_API_KEY: "fake",
      LLAMA_OFFLINE: "1",
      LLAMA_ARG_THREADS: "1",
      MLFLOW_DISABLE_TELEMETRY: "true",
    });
  }
}

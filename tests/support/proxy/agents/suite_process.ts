// A process that runs the suites of one language on request. It serves many runs, because loading
// an SDK takes longer than its scenarios.
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import type { Outcomes, SuiteRequest } from "./suite_messages.ts";

/** Variables that would give an SDK a real key, another address or a tracing service. */
const SDK_VARIABLE = /^(?:OPENAI|ANTHROPIC|GEMINI|GOOGLE|LANGCHAIN|LANGSMITH)_/;

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));

export class SuiteProcess implements AsyncDisposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly #closed: Promise<unknown>;
  readonly #lines: AsyncIterator<string>;
  #stderr = "";

  private constructor(program: string, args: string[]) {
    const variables = Object.entries(Deno.env.toObject());
    const env = Object.fromEntries(variables.filter(([name]) => !SDK_VARIABLE.test(name)));
    this.#child = spawn(program, args, { env, stdio: "pipe" });
    this.#closed = once(this.#child, "close");
    this.#child.stderr.on("data", (text) => this.#stderr += text);
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  /** These SDKs have their own dependency list, so that other tests do not download them. */
  static javaScript(): SuiteProcess {
    const permissions = ["--allow-net=127.0.0.1", "--allow-env", "--allow-read", "--allow-sys"];
    const config = `--config=${pathOf("javascript/deno.json")}`;
    const args = ["run", "--quiet", config, ...permissions, pathOf("javascript/main.ts")];
    return new SuiteProcess(Deno.execPath(), args);
  }

  static python(program: string): SuiteProcess {
    return new SuiteProcess(program, ["-B", pathOf("python/main.py")]);
  }

  async run(request: SuiteRequest): Promise<Outcomes> {
    this.#child.stdin.write(`${JSON.stringify(request)}\n`);
    const { done, value } = await this.#lines.next();
    if (!done) return JSON.parse(value);
    await this.#closed;
    throw new Error(`the suite of ${request.sdk} has ended:\n${this.#stderr}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill();
    await this.#closed;
  }
}

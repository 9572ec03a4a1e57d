// The terminals of a reader who follows the README. Only the ports, the paths of data and the npx
// prefix are replaced.
import assert from "node:assert/strict";
import { TESTED_VERSION } from "../../../src/runtime/deno_version.ts";
import { type Example, outputPattern, readPage } from "../manual.ts";
import { freePort } from "./free_port.ts";
import { ShellProcess } from "./shell_process.ts";

export const NPX: string = `npx --yes deno@${TESTED_VERSION}`;

export class Terminals implements AsyncDisposable {
  readonly tasks: ShellProcess[] = [];
  readonly data = Deno.makeTempDirSync();
  readonly #ports = Object.fromEntries(
    [6379, 7171, 7272, 8000].map((port) => [port, String(freePort())]),
  );

  localize(text: string): string {
    return text.replace(/\b\d{4}\b/g, (port) => this.#ports[port] ?? port)
      .replace(NPX, 'exec "$DENO"').replace(" data/", ` "${this.data}"/`)
      .replace("features.parquet", `${this.data}/features.parquet`);
  }

  /** Checks a command's output. A task keeps running, and may print further lines. */
  async type({ command, output }: Example, env: Record<string, string> = {}): Promise<void> {
    const line = this.localize(command);
    const expected = outputPattern(this.localize(output));
    const process = new ShellProcess(line, {
      MAYFLY_PORT: this.#ports[6379],
      MAYFLY_HTTP_PORT: this.#ports[7171],
      MAYFLY_PROXY_PORT: this.#ports[7272],
      MAYFLY_DATA_DIR: this.data,
      ...env,
    });
    if (command.startsWith(NPX)) {
      this.tasks.push(process);
      return await process.untilPrinted(new RegExp(`^${expected.join("\n(?:.*\n)*")}$`, "m"));
    }
    assert.equal(await process.exit, 0, `${command}\n${process.output}`);
    assert.match(process.output.trimEnd(), new RegExp(`^${expected.join("\n")}$`));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.tasks.map((task) => task[Symbol.asyncDispose]()));
    Deno.removeSync(this.data, { recursive: true });
  }
}

export function codeBlock(page: string, language: string, index: number = 0): string {
  return readPage(page).split(`\`\`\`${language}\n`)[index + 1].split("\n```")[0];
}

/** Runs a Python program of the README, whose last comment has its lines of output by default. */
export async function runProgram(
  terminals: Terminals,
  python: string,
  index: number,
  expected?: string,
): Promise<void> {
  const program = codeBlock("README.md", "python", index);
  const output = expected ?? program.split("  # ").at(-1)!.replaceAll(", then ", "\n");
  await terminals.type(
    { command: '"$PYTHON" -c "$PROGRAM"', output },
    { PYTHON: python, PROGRAM: terminals.localize(program) },
  );
}

// A small git repository with source and tests, on which the coverage tasks run.
import { dirname } from "node:path";
import { ROOT } from "../../../tools/build/runtime_flags.ts";
import { gitOutput } from "../../../tools/coverage/git_output.ts";

export interface TaskResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export const SIGN_SOURCE = `export function sign(value: number): string {
  if (value < 0) return "negative";
  else if (value === 0) {
    return "zero";
  }
  if (Number.isNaN(value)) return "if (this) were code";
  return "positive";
}
`;

const FILES: Readonly<Record<string, string>> = {
  ".gitignore": "/coverage/\n",
  "src/numbers/sign.ts": SIGN_SOURCE,
  "src/acl/worker.ts": `let answer = "allowed";
    if (self.name === "guest") answer = "denied";
    self.postMessage(answer);`,
  "tests/unit/sign_test.ts": `import { sign } from "../../src/numbers/sign.ts";
    Deno.test("sign", () => {
      sign(0);
      if (sign(-1) !== "negative") throw new Error("wrong sign");
    });`,
  "tests/unit/worker_test.ts": `Deno.test("worker", async () => {
      const url = import.meta.resolve("../../src/acl/worker.ts");
      const worker = new Worker(url, { type: "module", name: "guest" });
      const { data } = await new Promise((resolve) => worker.addEventListener("message", resolve));
      worker.terminate();
      if (data !== "denied") throw new Error(data);
    });`,
};

export class SampleProject implements Disposable {
  readonly root: string = Deno.makeTempDirSync({ prefix: "my prøject " });

  constructor() {
    for (const [path, text] of Object.entries(FILES)) this.write(path, text);
    this.git("init");
    this.git("add", ".");
    const author = ["-c", "user.name=Test", "-c", "user.email=test@example.com"];
    this.git(...author, "commit", "--no-gpg-sign", "--message=first");
  }

  write(path: string, text: string): void {
    Deno.mkdirSync(dirname(`${this.root}/${path}`), { recursive: true });
    Deno.writeTextFileSync(`${this.root}/${path}`, text);
  }

  git(...args: string[]): string {
    return gitOutput(this.root, ...args);
  }

  [Symbol.dispose](): void {
    Deno.removeSync(this.root, { recursive: true });
  }
}

/** Starts a task on the project in the folder `cwd`. */
export function spawnTask(cwd: string, task: string, ...args: string[]): Deno.ChildProcess {
  const program = `${ROOT}tools/coverage/${task}_task.ts`;
  return new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", `--config=${ROOT}tests/deno.json`, program, ...args],
    cwd,
    stdout: "piped",
    stderr: "piped",
  }).spawn();
}

export async function resultOf(child: Deno.ChildProcess): Promise<TaskResult> {
  const { code, stdout, stderr } = await child.output();
  const decoder = new TextDecoder();
  return { code, stdout: decoder.decode(stdout), stderr: decoder.decode(stderr) };
}

export function runTask(cwd: string, task: string, ...args: string[]): Promise<TaskResult> {
  return resultOf(spawnTask(cwd, task, ...args));
}

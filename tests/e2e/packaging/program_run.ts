// Runs a program to its end, and quotes commands for a shell.
import assert from "node:assert/strict";

export interface ProgramResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export async function run(
  [program, ...args]: readonly string[],
  options: Deno.CommandOptions = {},
): Promise<ProgramResult> {
  const { code, stdout, stderr } = await new Deno.Command(program, { ...options, args }).output();
  const decoder = new TextDecoder();
  return { code, stdout: decoder.decode(stdout), stderr: decoder.decode(stderr) };
}

/** Returns the standard output. Throws with all output if the program fails. */
export async function outputOf(
  command: readonly string[],
  options: Deno.CommandOptions = {},
): Promise<string> {
  const { code, stdout, stderr } = await run(command, options);
  assert.equal(code, 0, `${command.join(" ")}\n${stdout}${stderr}`);
  return stdout;
}

export function shellLine(command: readonly string[]): string {
  return command.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");
}

/** Returns a command that runs `command` after `mounts`, which only it can see. */
export function withMounts(mounts: readonly string[][], command: readonly string[]): string[] {
  const lines = mounts.map((args) => shellLine(["mount", ...args]));
  return ["unshare", "--mount", "sh", "-ec", [...lines, 'exec "$@"'].join("\n"), "sh", ...command];
}

// The command line that `deno task coverage` and `deno task mutants` share.
import { Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { DEFAULT_JOBS } from "../gate/step_schedule.ts";
import { MEASURED_SUITES, type MeasuredSuite } from "./measured_steps.ts";

export interface TaskOptions {
  readonly suite?: MeasuredSuite;
  readonly jobs: number;
  readonly output: string;
}

/** Returns a command whose action receives the test paths and `TaskOptions`. */
export function taskCommand(name: string): Command {
  const suite = "task test:short (the default without paths), also CI's core, or task test:all";
  return new Command(`deno task ${name}`)
    .argument("[paths...]", "run only the test files whose path contains this text", addPath)
    .addOption(new Option("--suite <name>", suite).choices(MEASURED_SUITES))
    .option("--jobs <count>", "steps at a time", parseCount, DEFAULT_JOBS)
    .option("--output <folder>", "for the instrumented copy and the results", "coverage")
    .exitOverride();
}

/** Runs the command, and exits with the `Deno.exitCode` that it sets, or with 2 if it throws. */
export async function runTask(command: Command): Promise<never> {
  try {
    await command.parseAsync(Deno.args, { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError) Deno.exit(error.exitCode === 0 ? 0 : 2);
    console.error((error as Error).message);
    Deno.exit(2);
  }
  Deno.exit();
}

/** Collects the values of a repeated argument, as paths with forward slashes. */
export function addPath(text: string, previous: readonly string[] = []): string[] {
  return [...previous, text.replaceAll("\\", "/").replace(/^\.\//, "")];
}

export function parseCount(text: string): number {
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Expected a positive integer.");
}

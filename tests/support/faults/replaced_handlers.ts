// Replaces the handlers of a command for the duration of a test.
import type { Command } from "../../../src/commands/command.ts";

type Handlers = Partial<Pick<Command, "run" | "prepare" | "begin" | "each">>;

/** The original handlers return when the result is disposed. */
export function replaceHandlers(command: Command, handlers: Handlers): Disposable {
  const { run, prepare, begin, each } = command;
  Object.assign(command, handlers);
  return { [Symbol.dispose]: () => void Object.assign(command, { run, prepare, begin, each }) };
}

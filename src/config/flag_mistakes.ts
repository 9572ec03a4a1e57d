// Guards for commander, which would misread a flag without its value, or show a password.
import { type Command, CommanderError } from "commander";

/**
 * Makes `command` and its subcommands reject a flag in the place of a value. An empty shell variable
 * would otherwise swallow the next flag, such as `--tls`.
 */
export function rejectFlagsAsValues(command: Command): Command {
  for (const each of command.commands) rejectFlagsAsValues(each);
  for (const option of command.options.filter(({ required }) => required)) {
    command.on(`option:${option.name()}`, (value: string) => {
      if (!command.options.some(({ long }) => long === value.split("=", 1)[0])) return;
      const message = `${option.long} needs a value, and a flag follows it`;
      throw new CommanderError(1, "mayfly.missingValue", message);
    });
  }
  return command;
}

/** Returns commander's message in one line, without the value of an unknown flag. */
export function messageOf({ message }: Error): string {
  return message
    .replace(/^error: /, "")
    .replace(/^(unknown option '[^=:\s']*)[=:\s].*'/s, "$1'")
    .replace(/\s*\n\s*/g, " ");
}

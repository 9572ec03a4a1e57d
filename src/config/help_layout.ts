// How every --help is laid out: within the width that the terminal has; it knows no flag and asks no terminal.
import { type Command, Help, type HelpConfiguration } from "commander";

/** The width where no terminal tells one. */
export const HELP_COLUMNS = 80;
/** Below this a word may pass the edge. */
const COLUMNS_MIN = 40;
/** From here on texts stand beside the flags, else below them. */
const BESIDE_COLUMNS_MIN = 72;
/** A longer flag has its text on the next line, so that it takes no width from the others. */
const TERM_CHARACTERS_MAX = 28;
const INDENT_BELOW = 6;

/** Stands for a blank at which no line ends. */
const JOINT = "\0";

/** `text` in lines of at most `columns` characters. */
export function wrapped(text: string, columns: number): string {
  const help = new Help();
  // Commander leaves lines of less than 40 as they are.
  help.minWidthToWrap = 1;
  return help.boxWrap(text.replace("(default: ", `(default:${JOINT}`), columns)
    .replaceAll(JOINT, " ");
}

function layout(columns: number): HelpConfiguration {
  return {
    helpWidth: columns,
    commandUsage: (command) => new Help().commandUsage(command).replace("[options]", "[flags]"),
    styleTitle: (title) => title === "Options:" ? "Flags:" : title,
    optionDescription: ({ description, defaultValue }) =>
      defaultValue === undefined || defaultValue === false
        ? description
        : `${description} (default: ${defaultValue})`,
    formatItem: (term, termWidth, description) => {
      const indent = columns < BESIDE_COLUMNS_MIN
        ? INDENT_BELOW
        : Math.min(termWidth, TERM_CHARACTERS_MAX) + 4;
      const head = `  ${term}`, margin = " ".repeat(indent);
      const text = wrapped(description, columns - indent).replaceAll("\n", `\n${margin}`);
      const isBeside = columns >= BESIDE_COLUMNS_MIN && head.length + 2 <= indent;
      return isBeside ? head.padEnd(indent) + text : `${head}\n${margin}${text}`;
    },
  };
}

/** Lets `command` and those below it print their help with `print`, errors with nothing, and end by an exception. */
export function layOutHelp(
  command: Command,
  columns: number,
  print: (text: string) => void,
): Command {
  for (const each of command.commands) layOutHelp(each, columns, print);
  const width = Math.max(COLUMNS_MIN, columns);
  return command.exitOverride()
    .helpOption("-h, --help", "print this help")
    .configureHelp({ ...layout(width), ...command.configureHelp() })
    // Without these, commander asks the terminal and the environment.
    .configureOutput({
      writeOut: print,
      writeErr: () => {},
      getOutHelpWidth: () => width,
      getErrHelpWidth: () => width,
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    });
}

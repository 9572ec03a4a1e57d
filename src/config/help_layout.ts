// The layout of every `--help`, wrapped to the terminal's width.
import { type Command, Help, type HelpConfiguration } from "commander";

/** The width if there is no terminal. */
export const HELP_COLUMNS = 80;
/** The narrowest layout. In a narrower terminal, lines overflow. */
const COLUMNS_MIN = 40;
/** From this width, descriptions are printed next to the flags instead of below them. */
const TWO_COLUMN_WIDTH_MIN = 72;
/** The longest flag with its description on the same line. A longer one would widen the column. */
const TERM_CHARACTERS_MAX = 28;
const INDENT_BELOW = 6;

/** A placeholder for a non-breaking space. */
const NO_BREAK_SPACE = "\0";

/** Wraps `text` to lines of at most `columns` characters. */
export function wrapped(text: string, columns: number): string {
  const help = new Help();
  // By default, commander does not wrap to fewer than 40 columns.
  help.minWidthToWrap = 1;
  return help.boxWrap(text.replace("(default: ", `(default:${NO_BREAK_SPACE}`), columns)
    .replaceAll(NO_BREAK_SPACE, " ");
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
      const indent = columns < TWO_COLUMN_WIDTH_MIN
        ? INDENT_BELOW
        : Math.min(termWidth, TERM_CHARACTERS_MAX) + 4;
      const head = `  ${term}`, margin = " ".repeat(indent);
      const text = wrapped(description, columns - indent).replaceAll("\n", `\n${margin}`);
      const isSameLine = columns >= TWO_COLUMN_WIDTH_MIN && head.length + 2 <= indent;
      return isSameLine ? head.padEnd(indent) + text : `${head}\n${margin}${text}`;
    },
  };
}

/**
 * Configures `command` and its subcommands to print help through `print`, to print no errors, and
 * to throw instead of exiting.
 */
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
    // Set the output explicitly, or commander would query the terminal and the environment.
    .configureOutput({
      writeOut: print,
      writeErr: () => {},
      getOutHelpWidth: () => width,
      getErrHelpWidth: () => width,
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    });
}

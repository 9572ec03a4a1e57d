// Parses the command line of `mayfly serve` into the text of each flag, and builds its help.

import { Command, CommanderError, Help, Option } from "commander";
import { distance } from "fastest-levenshtein";
import {
  environmentName,
  type Flag,
  FLAG_NAMES,
  type FlagName,
  FLAGS,
  flagTerm,
  joinedTexts,
} from "./flags.ts";
import { messageOf, rejectFlagsAsValues } from "./flag_mistakes.ts";
import { HELP_COLUMNS, layOutHelp, wrapped } from "./help_layout.ts";
import { likelyFlag } from "./likely_flag.ts";
import { meaningOf } from "./redis_file.ts";
import { flagNamed, flagOfRedisName } from "./setting_names.ts";
import { SUBCOMMANDS, TOOLS } from "./subcommands.ts";
import { quoted } from "./typed_text.ts";
import { VERSION } from "../version.ts";

const AFTER_FLAGS =
  "Each flag is also an environment variable (MAYFLY_MAX_CLIENTS for --max-clients) and a line " +
  "in the config file. Flags override variables, and variables override the file. " +
  "A time may have a unit: 500ms, 30s, 5m, 1h or 7d. " +
  "Other commands have their own flags: mayfly ping --help.";
const EXAMPLES = [
  "mayfly --maxmemory 4gb",
  "mayfly --proxy http://127.0.0.1:11434",
  "mayfly --proxy https://api.openai.com --proxy-record recordings",
  "mayfly --proxy https://api.openai.com --proxy-replay recordings",
  "mayfly import dump.rdb",
];
const SPLIT_PASSWORD =
  "an argument is neither a command nor the value of a flag: quote a password with spaces";

/** The text given for each flag. */
export type LineTexts = ReadonlyMap<FlagName, string>;

/** A parsed command line: the text of each flag, a text to print, or a one-line error. */
export type CommandLine =
  | { readonly texts: LineTexts }
  | { readonly print: string }
  | { readonly error: string };

/** Parses any command line. `columns` is the terminal's width for the help, or null without one. */
export function readCommandLine(argv: readonly string[], columns: number | null): CommandLine {
  let printed = "";
  const program = programOf((text) => void (printed += text), columns ?? HELP_COLUMNS);
  // Commander reads `-password=x` as `-p assword=x`.
  program.on("option:port", (text: string) => {
    if (/^\D/.test(text) && argv.includes(`-p${text}`)) program.error(`unknown option '-p${text}'`);
  });
  try {
    // Task runners pass `--` through. No argument of `serve` needs it, so it is dropped.
    program.parse(argv.filter((argument) => argument !== "--"), { from: "user" });
    if (program.args.includes("help")) program.help();
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    return error.exitCode === 0 ? { print: printed } : { error: errorLine(error) };
  }
  if (program.args.includes("version")) return { print: `${program.version()}\n` };
  const texts = new Map<FlagName, string>();
  for (const option of program.options) {
    const value: string | false | undefined = program.getOptionValue(option.attributeName());
    if (value !== undefined) texts.set(option.name() as FlagName, value === false ? "off" : value);
  }
  const words = program.args.slice(program.args[0] === "serve" ? 1 : 0);
  if (words.length === 0) return { texts };
  return { error: texts.has("proxy-password") ? SPLIT_PASSWORD : hintForWords(words) };
}

function programOf(print: (text: string) => void, columns: number): Command {
  const program = new Command("mayfly")
    .usage("[command] [flags]")
    .description("A Redis-compatible cache server, and a caching proxy for model APIs")
    .allowExcessArguments()
    .configureHelp({
      // Subcommands are dispatched elsewhere, so commander only lists them.
      visibleCommands: () =>
        Object.entries(SUBCOMMANDS).map(([name, help]) => new Command(name).description(help)),
      formatHelp: (command, help) =>
        commandsFirst(Help.prototype.formatHelp.call(help, command, help), columns),
      subcommandTerm: (command) => command.name(),
      optionTerm: (option) =>
        option.name() in FLAGS ? flagTerm(option.name() as FlagName) : option.flags,
    });
  for (const name of FLAG_NAMES) program.addOption(optionOf(name));
  program.addOption(new Option("--no-persistence").hideHelp());
  return layOutHelp(rejectFlagsAsValues(program), columns, print)
    .optionsGroup("Other:")
    .version(`mayfly ${VERSION}`, "-V, --version", "print the version")
    .addHelpOption(new Option("-h, --help", "print this help").helpGroup("Other:"))
    .addHelpText("after", `\n${wrapped(AFTER_FLAGS, columns)}`);
}

/** Commander lists the commands last. This moves them, and the examples, before the flags. */
function commandsFirst(help: string, columns: number): string {
  const sections = help.trimEnd().split("\n\n"), commands = sections.pop()!;
  // The indent and the shell's line continuation take six columns.
  const lines = EXAMPLES.map((each) => wrapped(each, columns - 6).replaceAll("\n", " \\\n    "));
  const examples = ["Examples:", ...lines].join("\n  ");
  return `${sections.toSpliced(2, 0, commands, examples).join("\n\n")}\n`;
}

function optionOf(name: FlagName): Option {
  const { placeholder, help, fallback, byDefault, isRepeatable, alone } = FLAGS[name] as Flag<
    unknown
  >;
  const shown = fallback ?? byDefault;
  const option = new Option(
    `${name === "port" ? "-p, " : ""}--${name} ${placeholder}`,
    shown === undefined ? help : `${help} (default: ${shown})`,
  ).helpGroup(`${FLAGS[name].group}:`);
  if (isRepeatable === true) {
    option.argParser((text: string, before: string | undefined) =>
      before === undefined ? text : joinedTexts(name, before, text)
    );
  }
  if (alone !== undefined) option.preset(alone);
  return option;
}

/** Turns commander's error into one line that says what to do. */
function errorLine(error: CommanderError): string {
  const message = messageOf(error);
  const missing = /--([a-z-]+) /.exec(message);
  if (error.code === "commander.optionMissingArgument" && missing !== null) {
    const name = missing[1] as FlagName;
    const refusal = (FLAGS[name] as Flag<unknown>).commandLineRefusal;
    return refusal === undefined
      ? `--${name} needs a value: ${FLAGS[name].accepts}`
      : `--${name} ${refusal}`;
  }
  const unknown = /^unknown option '([^']*)/.exec(message);
  return unknown === null ? message : unknownFlagError(unknown[1]);
}

/** Names the flag that was likely meant. */
function unknownFlagError(typed: string): string {
  const name = typed.replace(/^-+/, "");
  const unknown = `unknown option '${typed}'`;
  if (typed === `--${name}` && Object.hasOwn(FLAGS, name)) {
    return `${typed} and its value must be two arguments, or be joined by =`;
  }
  const negated = /^no-(.+)/.exec(name)?.[1] ?? "";
  if (Object.hasOwn(FLAGS, negated)) {
    return `${unknown}: give --${negated} a value, such as no or off`;
  }
  const other = flagOfRedisName(name);
  if (other !== null) return `${unknown}: use --${other}`;
  const meaning = flagNamed(name) === null ? meaningOf(name) : null;
  if (meaning !== null) {
    return "refusal" in meaning
      ? `'${typed}' is not a flag: ${meaning.refusal}`
      : `'${typed}' is not a flag: set ${name} in the config file (--config)`;
  }
  const likely = likelyFlag(name) ?? ["help", "version"].find((each) => distance(each, name) <= 2);
  if (likely === undefined) return `${unknown}; mayfly --help lists the flags`;
  // The password itself is not allowed on the command line.
  const term = likely === "requirepass"
    ? `${environmentName("requirepass")} or --requirepass-file`
    : `--${likely}`;
  return `${unknown} (did you mean ${term}?)`;
}

/** Suggests a correction for arguments that are neither flags nor values. */
function hintForWords(words: readonly string[]): string {
  for (const word of words) {
    const name = flagNamed(word.split("=", 1)[0]);
    if (name !== null) return `flags start with two dashes: --${name}`;
    if (TOOLS.includes(word)) return `${word} comes before its flags: mayfly ${word} --help`;
    if (word.includes("://")) return "a URL needs a flag before it: separate several with commas";
    if (/[/\\]|\.conf$/.test(word)) return "pass a config file with --config";
  }
  return `${
    quoted(words[0].split("=", 1)[0])
  } is neither a command nor the value of a flag: mayfly --help lists both, and ` +
    'a value with a space needs quotes, as in --maxmemory "4 GB"';
}

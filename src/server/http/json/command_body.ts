// Parses the body of POST /v1/command in pieces, between which other clients are served.
//
// Validating 700,000 commands with the schemas takes half a minute, so the schemas only supply the
// error messages.
import { HTTP_JSON_PIECE_CHARS } from "../../../limits.ts";
import type { Command } from "../../command_runner.ts";
import { parseExact } from "./exact_json.ts";
import { argumentOf, CommandArgument, CommandWords } from "./json_schemas.ts";
import { issueText } from "./json_validation.ts";
import { listPieces } from "./json_outline.ts";

type Word = string | Uint8Array;

export interface CommandList {
  readonly commands: readonly Command[];
  /** False for a single command. */
  readonly isList: boolean;
}

/** Returns the commands, or the first error. */
export async function commandsOf(
  text: string,
  yieldToClients: () => Promise<void>,
): Promise<CommandList | string> {
  const commands: Word[][] = [], words: Word[] = [];
  try {
    for (const piece of listPieces(text, HTTP_JSON_PIECE_CHARS)) {
      if (commands.length + words.length > 0) await yieldToClients();
      const elements = parseExact(piece) as unknown[];
      if (elements.length === 0) return "the list is empty";
      const isList = words.length === 0 && (commands.length > 0 || Array.isArray(elements[0]));
      const failure = isList ? addCommands(commands, elements) : addWords(words, elements, "");
      if (failure !== null) return failure;
    }
  } catch (error) {
    return `the body is not a valid JSON command: ${(error as Error).message}`;
  }
  return words.length > 0 ? { commands: [words], isList: false } : { commands, isList: true };
}

/** Returns the arguments of a parsed command, or the first error with its index. */
export function wordsOf(list: readonly unknown[]): Word[] | string {
  const words: Word[] = [];
  return addWords(words, list, "") ?? words;
}

/** Appends the commands among `elements`. Returns the first error, or null. */
function addCommands(commands: Word[][], elements: readonly unknown[]): string | null {
  for (const element of elements) {
    const place = commands.length, words: Word[] = [];
    if (!Array.isArray(element) || element.length === 0) {
      return `${place}: ${issueText(CommandWords.safeParse(element).error!)}`;
    }
    const failure = addWords(words, element, `${place}.`);
    if (failure !== null) return failure;
    commands.push(words);
  }
  return null;
}

/**
 * Appends the arguments among `elements`. Returns the first error, or null. `place` precedes the
 * index in the message.
 */
function addWords(words: Word[], elements: readonly unknown[], place: string): string | null {
  for (const element of elements) {
    if (typeof element === "string" && element.isWellFormed()) words.push(element);
    else if (Number.isFinite(element)) words.push(String(element));
    else {
      const { data, error } = CommandArgument.safeParse(element);
      if (data === undefined) return `${place}${words.length}: ${issueText(error!)}`;
      words.push(argumentOf(data));
    }
  }
  return null;
}

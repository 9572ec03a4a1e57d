// Parses a command line as the server does at startup, including help and errors, in this process.
import {
  type Config,
  type HostFacts,
  parseConfig as parseTexts,
} from "../../../src/config/config.ts";
import { readCommandLine } from "../../../src/config/command_line.ts";

type Facts = HostFacts & { readonly columns?: number | null };
type Parsed =
  | { readonly ok: Config }
  | { readonly print: string }
  | { readonly error: string; readonly isHostError?: true };

export function parseConfig(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
  facts: Facts,
  readFile?: Parameters<typeof parseTexts>[3],
): Parsed {
  const line = readCommandLine(argv, facts.columns ?? null);
  return "texts" in line ? parseTexts(line.texts, environment, facts, readFile) : line;
}

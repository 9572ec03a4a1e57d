// Normalizes the spelling of flags, such as `-port`, `—port`, `--max_clients=5` and
// `--no-persistence`, before the command line is parsed.

/** The syntax of one flag. */
export interface FlagForm {
  readonly name: string;
  /** Whether a value follows. With `may`, one follows unless the next argument is a flag. */
  readonly takesValue: "no" | "may" | "must";
  /** The value that `--no-NAME` stands for, if there is one. */
  readonly offWord?: string;
}

export interface SpelledLine {
  /** Known flags as `--name=value` or `--name`, and unknown ones as typed but without a value. */
  readonly flags: readonly string[];
  /** The arguments that are neither flags nor their values. */
  readonly words: readonly string[];
}

/** Short flags that other clients and servers have. `-h` always means help. */
const SHORT_FLAGS: Readonly<Record<string, string>> = { p: "port" };

/**
 * Matches a flag's dashes, name and value. The value follows `=` or a space, because container
 * manifests may pass `--port 6380` as one argument.
 */
const FLAG = /^([-\u2010-\u2015\u2212]+)([^=\s]+)(?:(?:=|\s+)(.*))?$/s;

/** Returns the same key for all spellings of a name: `max-clients`, `max_clients`, `maxClients`. */
export function spellingKey(name: string): string {
  return name.toLowerCase().replace(/[-_\u2010-\u2015\u2212]/g, "");
}

/** Splits `argv` into normalized flags and other arguments. An error never shows a value. */
export function spellFlags(
  argv: readonly string[],
  forms: readonly FlagForm[],
): { readonly ok: SpelledLine } | { readonly error: string } {
  const byKey = new Map(forms.map((form) => [spellingKey(form.name), form]));
  const flags: string[] = [], words: string[] = [];
  for (let i = 0; i < argv.length; i++) {
    // Nothing after `--` is a flag.
    if (argv[i] === "--") return { ok: { flags, words: [...words, ...argv.slice(i)] } };
    const match = FLAG.exec(argv[i]);
    if (match === null) {
      words.push(argv[i]);
      continue;
    }
    const [, dashes, typed, inlineValue] = match, key = spellingKey(typed);
    const letter = dashes.length === 1 ? SHORT_FLAGS[typed] : undefined;
    const form = byKey.get(letter ?? key);
    const negated = form === undefined && key.startsWith("no")
      ? byKey.get(key.slice(2))
      : undefined;
    if (negated?.offWord !== undefined && inlineValue === undefined) {
      flags.push(`--${negated.name}=${negated.offWord}`);
    } else if (form === undefined) {
      // Omit the value, which may be a password.
      flags.push(dashes + typed.replace(/:.+/, ":..."));
    } else if (inlineValue !== undefined) {
      flags.push(`--${form.name}=${inlineValue}`);
    } else {
      const next = argv[i + 1], nextMatch = next === undefined ? null : FLAG.exec(next);
      const isFlag = nextMatch !== null && byKey.has(spellingKey(nextMatch[2]));
      if (form.takesValue === "must" && isFlag) {
        return { error: `--${form.name} needs a value, and a flag follows it` };
      }
      const takesNext = form.takesValue === "must"
        ? next !== undefined
        : form.takesValue === "may" && next !== undefined && nextMatch === null;
      flags.push(takesNext ? `--${form.name}=${next}` : `--${form.name}`);
      if (takesNext) i++;
    }
  }
  return { ok: { flags, words } };
}

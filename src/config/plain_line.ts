// A fast parser for `mayfly serve` command lines that have only known flags. It avoids loading
// commander, which takes 4 MB and 0.1 s and is needed only for help and errors.
import { type Flag, FLAG_NAMES, type FlagName, FLAGS, joinedTexts } from "./flags.ts";
import { type FlagForm, spellFlags } from "./flag_spelling.ts";

/** The text given for each flag. */
export type LineTexts = ReadonlyMap<FlagName, string>;

const FORMS: readonly FlagForm[] = FLAG_NAMES.map((name) => {
  const { alone, parse, isFree, isList } = FLAGS[name] as Flag<unknown>;
  const offWord = isFree === true || isList === true
    ? undefined
    : ["no", "off"].find((word) => parse(word) !== undefined);
  return {
    name,
    takesValue: alone === undefined ? "must" : "may",
    ...offWord === undefined ? {} : { offWord },
  };
});

/** Normalizes the flags of a `serve` command line. */
export function spelledLine(argv: readonly string[]): ReturnType<typeof spellFlags> {
  // Task runners pass `--` through. No argument of `serve` needs it, so it is dropped.
  return spellFlags(argv.filter((argument) => argument !== "--"), FORMS);
}

/**
 * Returns the text of each flag, or null if the line needs the full parser, `readCommandLine()`.
 */
export function readPlainLine(argv: readonly string[]): LineTexts | null {
  const spelled = spelledLine(argv);
  if ("error" in spelled) return null;
  const { flags, words } = spelled.ok;
  if (words.length > 1 || (words.length === 1 && words[0] !== "serve")) return null;
  const texts = new Map<FlagName, string>();
  for (const each of flags) {
    const end = each.indexOf("="), name = each.slice(2, end < 0 ? undefined : end) as FlagName;
    if (!each.startsWith("--") || !Object.hasOwn(FLAGS, name)) return null;
    const { alone, isRepeatable } = FLAGS[name] as Flag<unknown>;
    const text = end < 0 ? alone : each.slice(end + 1);
    if (text === undefined) return null;
    const before = isRepeatable === true ? texts.get(name) : undefined;
    texts.set(name, before === undefined ? text : joinedTexts(name, before, text));
  }
  return texts;
}

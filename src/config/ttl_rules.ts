// The syntax of `--ttl-rule`: default TTLs by key prefix.
import { PREFIX_CHARACTERS_MAX, PREFIX_PATTERN } from "./prefix_table.ts";
import { duration } from "./flag_shapes.ts";
import { INT_MAX } from "./value_kinds.ts";

/** The TTL of keys with this prefix that are stored without one. 0 means no expiry. */
export interface TtlRule {
  readonly prefix: string;
  readonly seconds: number;
}

export const TTL_RULES_MAX = 64;
const TTL = duration("s", 0, INT_MAX);
const RULE = new RegExp(String.raw`^${PREFIX_PATTERN}=([\w.]+)$`);

/**
 * Parses rules of the form `prefix*=TIME`, separated by spaces. Returns undefined for any other
 * text.
 */
export function parseTtlRules(text: string): readonly TtlRule[] | undefined {
  const rules: TtlRule[] = [];
  for (const word of text.trim().split(/\s+/)) {
    const match = RULE.exec(word);
    if (match === null) return undefined;
    const prefix = match[1];
    const seconds = TTL.parse(match[2]);
    if (prefix.length > PREFIX_CHARACTERS_MAX || seconds === undefined) return undefined;
    if (rules.some((rule) => rule.prefix === prefix)) return undefined;
    rules.push({ prefix, seconds });
  }
  return rules.length <= TTL_RULES_MAX ? rules : undefined;
}

export function formatTtlRules(rules: readonly TtlRule[]): string {
  return rules.map(({ prefix, seconds }) => `${prefix}*=${seconds}`).join(" ");
}

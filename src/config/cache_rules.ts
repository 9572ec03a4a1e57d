// Cache rules: their syntax, and which one applies to a key.
//
// A rule is a prefix followed by options, as in `llm:* coalesce=3s max-age=1h`. Several rules
// simply follow each other.
import { either } from "./flag_shapes.ts";
import { spellingKey } from "./spelling_key.ts";
import { encodedPrefix } from "./model_prefix.ts";
import { PREFIX_CHARACTERS_MAX, PREFIX_PATTERN, PrefixTable } from "./prefix_table.ts";
import { invisibleTextError, quoted } from "./typed_text.ts";
import { parseTimeMs } from "./value_kinds.ts";

/** The options for the keys with one prefix. A time of 0 means that the option is not set. */
export interface CacheRule {
  readonly prefix: string;
  /** The rule as it was written, with single spaces. */
  text: string;
  coalesceMs: number;
  softTtlMs: number;
  maxAgeMs: number;
  fieldTtlMs: number;
  persists: boolean;
  /** Whether the keys are a declared cache, or never evicted. See `eviction_classes.ts` for null. */
  evicts: boolean | null;
  /**
   * Whether clients share pooled connections. If so, a read waits for a lease even on the
   * connection that holds the lease, because it may come from another client.
   */
  isPooled: boolean;
  /** Whether the model proxy caches sampled answers. Null leaves that to its flag. */
  cachesSampled: boolean | null;
}

const FNV_PRIME = 0x01000193;
const CACHE_RULES_MAX = 256;
/**
 * The maximum length of the setting, enough for CACHE_RULES_MAX rules with the longest prefixes.
 */
export const CACHE_RULES_BYTES_MAX = 262_144;

const SEPARATOR_REMEDY = "separate rules and options with spaces alone";
const SWITCH = either(["yes", "no"], "yes");
const PREFIX = new RegExp(`^${PREFIX_PATTERN}$`);
/** The option `sampled` is looked up before a key has its hash. */
const MODEL_PREFIX = /^proxy:[^:]*:?$/;
const TIME_OPTIONS = new Map(
  [
    ["coalesce", { field: "coalesceMs", longest: "1h" }],
    ["soft-ttl", { field: "softTtlMs", longest: "36500d" }],
    ["max-age", { field: "maxAgeMs", longest: "36500d" }],
    ["field-ttl", { field: "fieldTtlMs", longest: "36500d" }],
  ] as const,
) as ReadonlyMap<string, { readonly field: `${string}Ms` & keyof CacheRule; longest: string }>;
const SWITCHES: ReadonlyMap<string, "persists" | "evicts" | "isPooled" | "cachesSampled"> = new Map(
  [
    ["persist", "persists"],
    ["evict", "evicts"],
    ["pooled", "isPooled"],
    ["sampled", "cachesSampled"],
  ],
);
const OPTIONS = [...TIME_OPTIONS.keys(), ...SWITCHES.keys()];
const OPTION_NAMES = OPTIONS.join(", ");

/** The rules of one version of the setting. */
export class CacheRules extends PrefixTable<CacheRule> {
  static readonly NONE: CacheRules = new CacheRules([]);
  /** Whether any rule affects reads, writes or eviction. */
  readonly affectsReads: boolean;
  readonly affectsWrites: boolean;
  readonly affectsEviction: boolean;
  /** The same in all threads for rules that evict the same keys. It is 0 if they affect none. */
  readonly evictionId: number;

  constructor(readonly all: readonly CacheRule[]) {
    super(all);
    this.affectsReads = all.some(affectsReads);
    this.affectsWrites = all.some(affectsWrites);
    this.affectsEviction = all.some((rule) => rule.evicts !== null || affectsReads(rule));
    this.evictionId = this.affectsEviction ? evictionIdOf(all) : 0;
  }

  get text(): string {
    return this.all.map((rule) => rule.text).join(" ");
  }

  /**
   * Returns the rules that apply to at least some keys of a namespace. The namespace of keys
   * without a colon is "".
   */
  ofNamespace(name: string): CacheRule[] {
    if (name === "") return this.all.filter(({ prefix }) => !prefix.includes(":"));
    const start = `${name}:`, bytes = new TextEncoder().encode(start);
    const general = this.find(bytes, 0, bytes.length);
    const specific = this.all.filter((rule) => rule !== general && rule.prefix.startsWith(start));
    return general === null ? specific : [general, ...specific];
  }
}

/** Returns a positive hash. A rule without `evict` counts too, because it hides shorter prefixes. */
function evictionIdOf(rules: readonly CacheRule[]): number {
  let id = 1;
  for (const rule of rules) {
    for (const character of `${rule.prefix} ${rule.evicts} ${affectsReads(rule)} `) {
      id = Math.imul(id ^ character.codePointAt(0)!, FNV_PRIME);
    }
  }
  return (id >>> 1) || 1;
}

export function affectsReads(rule: CacheRule): boolean {
  return rule.coalesceMs > 0 || rule.softTtlMs > 0;
}

export function affectsWrites(rule: CacheRule): boolean {
  return rule.softTtlMs > 0 || rule.maxAgeMs > 0 || rule.fieldTtlMs > 0 || !rule.persists;
}

/** Parses the rules. Returns an error message if they are invalid. */
export function parseCacheRules(text: string): CacheRules | string {
  if (
    text.length > CACHE_RULES_BYTES_MAX ||
    new TextEncoder().encode(text).length > CACHE_RULES_BYTES_MAX
  ) {
    return `the rules are longer than ${CACHE_RULES_BYTES_MAX} bytes`;
  }
  const groups: string[][] = [];
  for (const word of text.split(/\s+/)) {
    if (word === "") continue;
    const hidden = invisibleTextError(word);
    if (hidden !== null) return `${quoted(word)} ${hidden}`;
    if (groups.length === 0 || word.endsWith("*") || !word.includes("=")) groups.push([word]);
    else groups.at(-1)!.push(word);
    if (groups.length > CACHE_RULES_MAX) return `more than ${CACHE_RULES_MAX} rules`;
  }
  const rules: CacheRule[] = [];
  for (const [pattern, ...options] of groups) {
    const prefix = PREFIX.exec(pattern)?.[1];
    if (prefix === undefined) {
      return `${quoted(pattern)} is neither a prefix followed by *, such as llm:*, ` +
        "nor an option after one, such as coalesce=3s";
    }
    if (hasWrongSeparator(prefix)) {
      return `${quoted(pattern)} is not one prefix: ${SEPARATOR_REMEDY}`;
    }
    if (prefix.length > PREFIX_CHARACTERS_MAX) {
      return `a prefix is longer than ${PREFIX_CHARACTERS_MAX} characters`;
    }
    if (rules.some((rule) => rule.prefix === prefix)) return `${quoted(pattern)} has two rules`;
    const rule = parseRule(prefix, options);
    if (typeof rule === "string") return `${quoted(pattern)}: ${rule}`;
    rules.push(rule);
  }
  // A prefix without options is reported last, because the cause is usually a malformed option
  // after it.
  const bare = groups.find((words) => words.length === 1);
  if (bare === undefined) return new CacheRules(rules);
  return `${quoted(bare[0])} has no option: the options are ${OPTION_NAMES}`;
}

/** Whether a prefix has swallowed an option, another prefix or a separator before it. */
function hasWrongSeparator(prefix: string): boolean {
  const startsWithOption = prefix.includes("=") &&
    optionNamed(prefix.split("=", 1)[0]) !== undefined;
  return startsWithOption || /^[,;|]|:[,;]/.test(prefix);
}

function optionNamed(typed: string): string | undefined {
  return OPTIONS.find((each) => spellingKey(each) === spellingKey(typed));
}

function parseRule(prefix: string, options: readonly string[]): CacheRule | string {
  const rule: CacheRule = {
    prefix,
    text: [`${prefix}*`, ...options].join(" "),
    coalesceMs: 0,
    softTtlMs: 0,
    maxAgeMs: 0,
    fieldTtlMs: 0,
    persists: true,
    evicts: null,
    isPooled: false,
    cachesSampled: null,
  };
  const seen = new Set<string>();
  for (const option of options) {
    if (/[,;]/.test(option)) return `${quoted(option)} is not one option: ${SEPARATOR_REMEDY}`;
    const at = option.indexOf("="), typed = option.slice(0, at).toLowerCase();
    const name = optionNamed(typed) ?? typed;
    if (seen.has(name)) return `${name} is given twice`;
    seen.add(name);
    const problem = setOption(rule, name, option.slice(at + 1));
    if (problem !== null) return problem;
  }
  if (!rule.persists) rule.evicts ??= true;
  if (rule.isPooled && rule.coalesceMs === 0) return "pooled=yes needs coalesce";
  const isOfModels = "proxy:".startsWith(prefix) ||
    MODEL_PREFIX.test(encodedPrefix(prefix) ?? prefix);
  if (rule.cachesSampled !== null && !isOfModels) {
    return `sampled needs proxy: and a model name, such as proxy:${
      prefix.replace(/^proxy:|:$/g, "")
    }:*`;
  }
  const isNeverStale = rule.maxAgeMs > 0 && rule.softTtlMs >= rule.maxAgeMs;
  return isNeverStale ? "soft-ttl must be shorter than max-age" : rule;
}

function setOption(rule: CacheRule, name: string, value: string): string | null {
  const time = TIME_OPTIONS.get(name), field = SWITCHES.get(name);
  if (time !== undefined) {
    const ms = parseTimeMs(value);
    if (!(ms >= 1 && ms <= parseTimeMs(time.longest))) {
      return `${name} must be a time from 1ms to ${time.longest}, with the unit ms, s, m, h or d: ` +
        `received ${quoted(value)}`;
    }
    rule[time.field] = ms;
  } else if (field === undefined) {
    return `unknown option ${quoted(name)}: the options are ${OPTION_NAMES}`;
  } else {
    const isOn = SWITCH.parse(value);
    if (isOn === undefined) return `${name} must be ${SWITCH.accepts}: received ${quoted(value)}`;
    rule[field] = isOn;
  }
  return null;
}

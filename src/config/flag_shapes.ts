// The kinds of values that flags take, with their help texts and parsers. Words, numbers, sizes and
// lists have been trimmed. Free texts arrive as they were typed.

import { liveChoice, liveMemory, liveNumber, liveTime, type LiveValue } from "./value_kinds.ts";

export interface Shape<Value> {
  /** The value's placeholder in the help text. */
  readonly placeholder: string;
  /** A description of the valid values, for error messages. */
  readonly accepts: string;
  /** Returns the value, or undefined if the text is invalid. */
  readonly parse: (text: string) => Value | undefined;
  /** Returns the value as CONFIG GET shows it, if that is not its plain text or list of words. */
  format?(value: Value): string;
  /** What CONFIG GET shows for a value of null. The default is an empty text. */
  readonly unsetText?: string;
  /** Names what is wrong with a text that `parse` rejects, for an error that cannot quote it. */
  readonly mistake?: (text: string) => string;
  /** The parser for CONFIG SET, if the value can change at run time. */
  readonly live?: LiveValue;
  /** Returns why a well-formed value is rejected, or null. */
  readonly refusal?: (value: Value) => string | null;
  /**
   * Set for free text such as a path or password, in which quotes, dashes and spaces are
   * significant.
   */
  readonly isFree?: true;
  /**
   * Set for a comma-separated list. Repeating such a flag is ambiguous: it could add or replace.
   */
  readonly isList?: true;
}

/** The words that turn off a setting that is not a switch. */
export const OFF = /^(?:off|no|none|false)$/i;

const HOSTS_MAX = 16;
const ORIGINS_MAX = 64;
/** The longest Unix socket path. Linux allows 107 bytes. */
const UNIX_PATH_BYTES_MAX = 100;

/** Creates a numeric shape that parses as CONFIG SET does, but also accepts leading zeros. */
function numeric(placeholder: string, accepts: string, live: LiveValue): Shape<number> {
  const parse = (text: string) => {
    const value = live.read(text.replace(/^0+(?=\d)/, ""));
    return typeof value === "number" ? value : undefined;
  };
  return { placeholder, accepts, parse, live };
}

export function wholeNumber(placeholder: string, min: number, max: number): Shape<number> {
  return numeric(placeholder, `an integer from ${min} to ${max}`, liveNumber(min, max));
}

const TIME_UNITS = {
  ms: { name: "ms", example: "2s" },
  s: { name: "seconds", example: "5m" },
  m: { name: "minutes", example: "1h" },
} as const;

/** A time whose value, like a bare number, is in `unit`. */
export function duration(unit: keyof typeof TIME_UNITS, min: number, max: number): Shape<number> {
  const { name, example } = TIME_UNITS[unit];
  const accepts = `an integer from ${min} to ${max}, or a time in whole ${name} such as ${example}`;
  return numeric(`<${name}>`, accepts, liveTime(unit, min, max));
}

export function memorySize(
  min: number,
  max: number,
  text: string,
  zeroIsDefault = false,
): Shape<number> {
  const accepts = `a size ${text}${zeroIsDefault ? ", or 0 for the default" : ""}` +
    ` (bytes, or with a unit: 64mb or 64MiB is 67108864, 64m is 64000000)`;
  return numeric("<size>", accepts, liveMemory(min, max, zeroIsDefault));
}

/** Synonyms that other programs use for a choice. */
const ALIASES: Readonly<Record<string, readonly string[]>> = {
  yes: ["on", "true", "1"],
  on: ["yes", "true", "1"],
  no: ["off", "false", "0"],
  off: ["no", "false", "0"],
  info: ["notice", "verbose"],
  warning: ["warn"],
  // Redis's values of `appendfsync`.
  interval: ["everysec"],
  never: ["no"],
};

export function oneOf<const Choice extends string>(
  choices: readonly Choice[],
  placeholder: string = `<${choices.join("|")}>`,
): Shape<Choice> {
  return {
    placeholder,
    accepts: choices.length === 2 ? choices.join(" or ") : `one of ${choices.join(", ")}`,
    parse: (text) => {
      const word = text.toLowerCase();
      return choices.find((choice) => choice === word) ??
        choices.find((choice) => ALIASES[choice]?.includes(word));
    },
    live: liveChoice(choices),
  };
}

/** A boolean written as one of two words, of which `yes` means true. */
export function either(choices: readonly [string, string], yes: string): Shape<boolean> {
  const { placeholder, accepts, parse } = oneOf(choices);
  return {
    placeholder,
    accepts,
    parse: (text) => {
      const word = parse(text);
      return word === undefined ? undefined : word === yes;
    },
    format: (value) => choices.find((choice) => (choice === yes) === value)!,
  };
}

/** Redis's wildcards for all IPv4 and all IPv6 addresses. */
const ALL_ADDRESSES: ReadonlyMap<string, string> = new Map([["*", "0.0.0.0"], ["::*", "::"]]);

/**
 * Addresses separated by commas, or by spaces as in Redis's `bind`, whose leading dash for an
 * optional address is ignored.
 */
export const hostList: Shape<readonly string[]> = {
  placeholder: "<addresses>",
  accepts: `one to ${HOSTS_MAX} addresses or names without a port, separated by commas`,
  parse: (text) => {
    const hosts = partsOf(text).map((host) => host.replace(/^-/, "").replace(/^\[(.*)\]$/, "$1"))
      .map((host) => ALL_ADDRESSES.get(host) ?? host);
    const wellFormed = hosts.every((host) =>
      /^[0-9a-z._-]{1,253}$/i.test(host) || (host.includes(":") && URL.canParse(`http://[${host}]`))
    );
    return wellFormed && hosts.length <= HOSTS_MAX ? [...new Set(hosts)] : undefined;
  },
  isList: true,
};

/** Origins, normalized as browsers send them: lowercase, and without the scheme's default port. */
export const originList: Shape<readonly string[]> = {
  placeholder: "<origins>",
  accepts:
    `one to ${ORIGINS_MAX} origins such as https://app.example.org, separated by commas, or *`,
  parse: (text) => {
    const origins = partsOf(text).map((each) => each === "*" ? each : originOf(each));
    const wellFormed = origins.every((origin) => origin !== null);
    return wellFormed && origins.length <= ORIGINS_MAX ? [...new Set(origins)] : undefined;
  },
  refusal: (origins) => {
    const pattern = origins.find((origin) => origin !== "*" && origin.includes("*"));
    return pattern === undefined
      ? null
      : `does not accept patterns such as ${pattern}: list each origin, or use * for any`;
  },
  isList: true,
};

/** NATS server URLs. Credentials in the first URL apply to all. */
export const natsServers: Shape<readonly string[]> = {
  placeholder: "<urls>",
  accepts: `one to ${HOSTS_MAX} addresses such as nats://10.0.0.1:4222, separated by commas`,
  parse: (text) => {
    const urls = partsOf(text).map((each) => each.includes("://") ? each : `nats://${each}`);
    const wellFormed = urls.every((url) =>
      URL.canParse(url) && /^(?:nats|tls):$/.test(new URL(url).protocol) &&
      new URL(url).hostname !== "" && /^\/?$/.test(new URL(url).pathname)
    );
    return wellFormed && urls.length <= HOSTS_MAX ? urls : undefined;
  },
  format: (urls) =>
    urls.map((url) => new URL(url)).map(({ protocol, host }) => `${protocol}//${host}`).join(" "),
  isList: true,
};

/** Returns a URL's origin, or null if the URL has anything more than a trailing slash. */
function originOf(text: string): string | null {
  if (!URL.canParse(text)) return null;
  const { origin, href } = new URL(text);
  return origin !== "null" && (href === origin || href === `${origin}/`) ? origin : null;
}

export function partsOf(list: string): string[] {
  return list.split(/ ?[,;] ?| /);
}

export function path(accepts: string): Shape<string> {
  return {
    placeholder: "<path>",
    accepts,
    parse: (text) => text.includes("\0") ? undefined : text,
    refusal: pathRefusal,
    isFree: true,
  };
}

export const socketPath: Shape<string> = {
  ...path(`a path of at most ${UNIX_PATH_BYTES_MAX} bytes`),
  parse: (text) =>
    text.includes("\0") || new TextEncoder().encode(text).length > UNIX_PATH_BYTES_MAX
      ? undefined
      : text,
};

/** Rejects paths with `~`, variables, quotes or outer spaces, which would be taken literally. */
function pathRefusal(text: string): string | null {
  if (/^~/.test(text)) return "starts with ~, which only a shell expands: use the full path";
  if (/^\$[\w({]/.test(text)) {
    return "starts with a variable, which only a shell expands: use the full path";
  }
  if (/^["'“”‘’].*["'“”‘’]$/.test(text)) {
    return "is in quotes, which would be part of the name: remove them";
  }
  return text.trim() === text ? null : "starts or ends with a space: remove it";
}

// The filters of CLIENT LIST and CLIENT KILL: those of Redis, and Valkey's additions.
import { DATABASE_COUNT } from "../../limits.ts";
import { SYNTAX } from "../../protocol/error_replies.ts";
import type { Session, Sessions } from "../../session.ts";
import type { CommandContext } from "../context/context.ts";
import { argPosition } from "../strings/string_ranges.ts";
import { flagsOf, secondsSince } from "./client_line.ts";

type Operand = string | number | readonly number[];

interface Criterion {
  /** Parses the operand at argument `index`. A returned Error's message is the error reply. */
  readonly read?: (c: CommandContext, index: number) => Operand | Error;
  readonly matches: (session: Session, operand: never, nowMs: number) => boolean;
}

const CLIENT_TYPES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    normal: "normal",
    pubsub: "pubsub",
    master: "master",
    primary: "master",
    replica: "replica",
    slave: "replica",
  }),
);
const KNOWN_FLAGS = /^[OSMPxbtRBdcuAUreTIiEN]*$/;

function equals(valueOf: (session: Session) => string | number): Criterion["matches"] {
  return (session, operand: string | number) => valueOf(session) === operand;
}

function hasLetters(lettersOf: (session: Session) => string): Criterion["matches"] {
  return (session, letters: string) =>
    [...letters].every((each) => lettersOf(session).includes(each));
}

function readSeconds(name: string): NonNullable<Criterion["read"]> {
  return (c, index) => {
    const seconds = argPosition(c, index);
    if (seconds !== seconds) return new Error(`ERR ${name} is not an integer or out of range`);
    return seconds > 0 ? seconds : new Error(`ERR ${name} should be greater than 0`);
  };
}

function readLetters(name: string, known: RegExp): NonNullable<Criterion["read"]> {
  return (c, index) => {
    const text = c.argText(index);
    return known.test(text)
      ? text
      : new Error(`ERR Unknown ${name} found in the provided filter: ${text}`);
  };
}

const CRITERIA = {
  "ID": { matches: ({ id }, ids: readonly number[]) => ids.includes(id) },
  "TYPE": {
    read: (c, index) =>
      CLIENT_TYPES.get(c.argText(index).toLowerCase()) ??
        new Error(`ERR Unknown client type '${c.argExcerpt(index)}'`),
    matches: equals(({ subscriptions }) => subscriptions === null ? "normal" : "pubsub"),
  },
  "USER": {
    read: (c, index) =>
      c.services.users.find(c.argText(index))?.name ??
        new Error(`ERR No such user '${c.argExcerpt(index)}'`),
    matches: equals(({ user }) => user),
  },
  "DB": {
    read: (c, index) => {
      const number = c.argInteger(index);
      if (number !== number) return new Error("ERR DB is not an integer or out of range");
      return number >= 0 && number < DATABASE_COUNT
        ? number
        : new Error(`ERR DB number should be between 0 and ${DATABASE_COUNT - 1}`);
    },
    matches: equals(({ databaseNumber }) => databaseNumber),
  },
  "ADDR": { matches: equals(({ address }) => address) },
  "LADDR": { matches: equals(({ localAddress }) => localAddress) },
  "IP": { matches: equals(({ address }) => address.replace(/^\[|\]?:\d+$/g, "")) },
  "NAME": { matches: equals(({ name }) => name) },
  "LIB-NAME": { matches: equals(({ libraryName }) => libraryName) },
  "LIB-VER": { matches: equals(({ libraryVersion }) => libraryVersion) },
  "FLAGS": { read: readLetters("flags", KNOWN_FLAGS), matches: hasLetters(flagsOf) },
  "CAPA": {
    read: readLetters("capa", /^r*$/),
    matches: hasLetters(({ capabilities }) => capabilities ?? ""),
  },
  "MAXAGE": {
    read: readSeconds("maxage"),
    matches: ({ createdAtMs }, seconds: number, nowMs) =>
      secondsSince(createdAtMs, nowMs) >= seconds,
  },
  "IDLE": {
    read: readSeconds("idle"),
    matches: ({ lastCommandAtMs }, seconds: number, nowMs) =>
      secondsSince(lastCommandAtMs, nowMs) >= seconds,
  },
} as const satisfies Record<string, Criterion>;

/** The word of each filter. All except the two times also have a negated form. */
const FILTER_WORDS = (Object.keys(CRITERIA) as (keyof typeof CRITERIA)[]).flatMap((criterion) => {
  const plain = { word: criterion as string, criterion, isNegated: false };
  if (criterion === "MAXAGE" || criterion === "IDLE") return [plain];
  return [plain, { word: `NOT-${criterion}`, criterion, isNegated: true }];
});

/**
 * The conditions that a client must all meet. They are plain data, because they are sent to the
 * other workers.
 */
export type ClientFilter = readonly {
  readonly criterion: keyof typeof CRITERIA;
  readonly operand: Operand;
  readonly isNegated: boolean;
}[];

export function matchesFilter(session: Session, filter: ClientFilter, nowMs: number): boolean {
  return filter.every(({ criterion, operand, isNegated }) =>
    (CRITERIA[criterion] as Criterion).matches(session, operand as never, nowMs) !== isNegated
  );
}

/** Returns the clients that match. A filter by ID looks them up, instead of testing all. */
export function findClients(sessions: Sessions, filter: ClientFilter, nowMs: number): Session[] {
  const ids = requestedIds(filter), found: Session[] = [];
  const test = (session: Session | undefined) => {
    if (session !== undefined && matchesFilter(session, filter, nowMs)) found.push(session);
  };
  if (ids === undefined) { for (const session of sessions.values()) test(session); }
  else if (ids.length === 1) test(sessions.get(ids[0]));
  else for (const id of new Set(ids)) test(sessions.get(id));
  return found;
}

export function requestedIds(filter: ClientFilter): readonly number[] | undefined {
  const condition = filter.find(({ criterion, isNegated }) => criterion === "ID" && !isNegated);
  return condition?.operand as readonly number[] | undefined;
}

/**
 * Parses the filters from argument 2 on. A repeated filter overrides the earlier one. Returns null
 * after replying with an error.
 */
export function readClientFilter(c: CommandContext, isKill: boolean): ClientFilter | null {
  const fail = (error: string): null => (c.reply.error(error), null);
  const conditions: ClientFilter[number][] = [];
  let skipsCaller = isKill;
  for (let i = 2; i < c.argCount; i++) {
    const wordIndex = i++;
    if (i === c.argCount) return fail(SYNTAX);
    if (c.argIs(wordIndex, "SKIPME") && (c.argIs(i, "YES") || c.argIs(i, "NO"))) {
      skipsCaller = c.argIs(i, "YES");
      continue;
    }
    const named = FILTER_WORDS.find(({ word }) => c.argIs(wordIndex, word));
    if (named === undefined) return fail(SYNTAX);
    const { criterion, isNegated } = named, { read }: Criterion = CRITERIA[criterion];
    const operand = criterion === "ID" ? readIds(c, i, isKill) : read?.(c, i) ?? c.argText(i);
    if (operand instanceof Error) return fail(operand.message);
    if (Array.isArray(operand)) i += operand.length - 1;
    const earlier = conditions.findIndex((each) =>
      each.criterion === criterion && each.isNegated === isNegated
    );
    conditions[earlier < 0 ? conditions.length : earlier] = { criterion, operand, isNegated };
  }
  if (skipsCaller) conditions.push({ criterion: "ID", operand: [c.session.id], isNegated: true });
  return conditions;
}

/** Parses consecutive client IDs, starting at argument `from`. */
function readIds(c: CommandContext, from: number, isKill: boolean): number[] | Error {
  const ids: number[] = [];
  for (let i = from; i < c.argCount && !Number.isNaN(argPosition(c, i)); i++) {
    ids.push(argPosition(c, i));
  }
  if (isKill && !(ids.length > 0 && ids.every((id) => id > 0))) {
    return new Error("ERR client-id should be greater than 0");
  }
  // A filter takes two arguments, so a single argument after the IDs is a malformed ID.
  const isMalformed = ids.length === 0 || !isKill && from + ids.length === c.argCount - 1;
  return isMalformed ? new Error("ERR Invalid client ID") : ids;
}

/** The filters of Valkey that Redis lacks, for COMMAND DOCS. */
export const VALKEY_FILTER_SYNTAX: readonly string[] = [
  ..."NAME IDLE FLAGS LIB-NAME LIB-VER DB CAPA IP".split(" "),
  ...FILTER_WORDS.filter(({ isNegated }) => isNegated).map(({ word }) => word),
].map((word) => `[${word}=${word.toLowerCase()}]`);

// Search commands in a cluster with several shard groups. The node that receives a command
// coordinates it.
//
// The first group's definitions are authoritative: a change is made there and then copied. A query
// names the definition that it expects, so a group that has missed a change, or has joined since,
// is brought up to date on demand. Each group checks its own slot table for whether it is the
// first, because the coordinator's may be outdated.
import { SLOTS } from "../../bytes/slots.ts";
import { FORWARD_MS_MAX, FORWARD_RETRY_MS } from "../../limits.ts";
import { isLeading } from "../../process/shared_cluster_state.ts";
import { checkQueryBytes, reserveTransfer } from "../../search/query/query_budget.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import { loadLanguage } from "../../search/text/word_forms.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { fail, textOf } from "./argument_reader.ts";
import type { Difference } from "./definition_digest.ts";
import { noSuchIndex } from "./index_access.ts";
import { clientOf, type QueryClient } from "./query_execution.ts";
import {
  type DefinitionList,
  DEFINITIONS_CHANGING,
  fingerprintOf,
  type ShardResult,
} from "./shard_protocol.ts";
import { sleep } from "../../runtime/sleep.ts";

/** The share of the query budget that a group's result may take without a reservation. */
const UNRESERVED_BUDGET_SHARE = 1 / 128;
/** A measured result may grow by this factor until it is requested again. */
const GROWTH_FACTOR = 1.125;
/** The longest wait for a reservation. A group that fails delays every query in the queue. */
const RESERVATION_MS_MAX = 30_000;
/** Matches the errors of a change that is repeated. */
const ALREADY_APPLIED = /already exists|does not exist|no such index|duplicate/i;
const NOT_IN_TRANSACTION =
  "ERR search commands cannot run in a transaction or script in a cluster with several shard groups";
const MINUS = 45, LINE_FEED = 10;
const encoder = new TextEncoder();

type ShardRequest = readonly [subcommand: "QUERY" | "LIST" | "LOAD", ...words: string[]];

/** The results of all shard groups for one request. */
export interface Gathered {
  readonly index: SearchIndex;
  readonly results: readonly NonNullable<ShardResult>[];
  /** The memory that the results count for. */
  readonly bytes: number;
}

export class ClusterSearch {
  readonly #client: QueryClient;
  #releaseTransfer: (() => void) | null = null;

  constructor(c: CommandContext, readonly isQuery = false) {
    this.#client = clientOf(c);
  }

  /** Returns a coordinator for the command, or null if this node has all keys. */
  static of(c: CommandContext): ClusterSearch | null {
    if (c.services.cluster?.slots.isShared !== true) return null;
    if (!c.isInTransaction) return new ClusterSearch(c);
    return fail(NOT_IN_TRANSACTION);
  }

  /** The groups that own slots, in order. */
  get #groups(): number[] {
    const groups =
      this.#client.services.cluster!.facts?.groups.filter(({ slots }) => slots.length > 0) ??
        [];
    if (groups.length === 0) fail("CLUSTERDOWN The cluster is down");
    return groups.map(({ number }) => number).sort((a, b) => a - b);
  }

  /**
   * Runs an FT._SHARD subcommand on a shard group, and returns the text of its bulk reply. Throws
   * if the group replies with an error.
   */
  async #ask(group: number, subcommand: string, ...args: (string | Uint8Array)[]): Promise<string> {
    const words = ["FT._SHARD", subcommand, ...args].map((arg) =>
      typeof arg === "string" ? encoder.encode(arg) : arg
    );
    // A copy can be repeated, so a query that needs it is still a read.
    const isRead = this.isQuery || !["CHANGE", "SYNC"].includes(subcommand);
    const reply = await this.#client.services.shardGroups!.ask(
      this.#client.session,
      group,
      words,
      isRead,
    );
    const error = errorOf(reply);
    if (error !== null) fail(error);
    return textOf(reply.subarray(reply.indexOf(LINE_FEED) + 1, -2));
  }

  /** Calls `use` with the first group, and again while a group replies with DEFINITIONS_CHANGING. */
  async #withFirstGroup<Result>(use: (first: number) => Promise<Result>): Promise<Result> {
    for (const endsAtMs = performance.now() + FORWARD_MS_MAX;; await pause()) {
      try {
        return await use(this.#groups[0]);
      } catch (error) {
        if (!areDefinitionsChanging(error) || performance.now() > endsAtMs) throw error;
      }
    }
  }

  async definitions(): Promise<DefinitionList> {
    return JSON.parse(await this.#withFirstGroup((first) => this.#ask(first, "DEFINITIONS")));
  }

  /** Returns how the first group's definitions differ from those with this digest. */
  async difference(digest: Uint8Array): Promise<Difference> {
    return JSON.parse(await this.#withFirstGroup((first) => this.#ask(first, "DIFF", digest)));
  }

  /**
   * Copies the first group's definitions to all groups. Returns the name of the index with that name
   * or alias, and throws if there is none.
   */
  async #synchronize(name: string): Promise<string> {
    return await this.#withFirstGroup((first) => this.#copyFrom(first, name)) ??
      fail(noSuchIndex(name));
  }

  /**
   * Copies the definitions of `source` to all groups. A group without slots needs them to
   * coordinate a query, and may be about to take slots, but the copy does not depend on it.
   * Returns the name of the index that `name` refers to, or null.
   */
  async #copyFrom(source: number, name: string = ""): Promise<string | null> {
    const [checksum, ...nameParts] = (await this.#ask(source, "CHECKSUM", name)).split(" ");
    const others = this.#client.services.cluster!.facts!.groups.filter((group) =>
      group.number !== source && (group.slots.length > 0 || group.members.some(isLeading))
    );
    await Promise.all(
      others.map(({ number, slots }) =>
        this.#ask(number, "SYNC", checksum).catch((error) => {
          if (slots.length > 0 || areDefinitionsChanging(error)) throw error;
        })
      ),
    );
    return nameParts.length === 0 ? null : nameParts.join(" ");
  }

  /** Runs a command that changes an index on the first group, and copies the result to the others. */
  async change(args: readonly Uint8Array[]): Promise<Finish> {
    let changedGroup = 0;
    await this.#withFirstGroup(async (first) => {
      if (first !== changedGroup) {
        // Copy first, so that an unavailable group fails the command before anything has changed.
        await this.#copyFrom(first);
        await this.#ask(first, "CHANGE", ...args).catch((error) => {
          // The change may have reached a new first group together with its slots.
          if (changedGroup === 0 || !ALREADY_APPLIED.test(error.message)) throw error;
        });
        changedGroup = first;
      }
      await this.#copyFrom(first);
    });
    return (reply) => reply.ok();
  }

  /**
   * Runs FT.DROPINDEX DD. The index stays until all slots are free of its documents, because a
   * group needs it to find those of the slots that it takes meanwhile.
   */
  async dropWithDocuments([command, given]: readonly Uint8Array[]): Promise<Finish> {
    const { services: { shardGroups }, session } = this.#client;
    // Resolve an alias only once, because it may be moved meanwhile.
    const name = await this.#synchronize(textOf(given));
    const words = ["FT._SHARD", "EMPTY", name].map((word) => encoder.encode(word));
    const error = errorOf(await shardGroups!.askAll(session, words));
    return error === null ? this.change([command, encoder.encode(name)]) : fail(error);
  }

  /**
   * Sends a query to every shard group, after the words of `request`, until their results cover all
   * slots. `checked` is the local index for which the user's permissions were checked, or null if
   * this node does not have the index.
   *
   * The groups only report the size of a large result, and are asked again once that is reserved. The
   * caller must then call `release()`. Throws TOOLARGE if the results exceed `share` of the memory for
   * one query.
   */
  async gather(
    request: ShardRequest,
    args: readonly Uint8Array[],
    checked: SearchIndex | null,
    share = 1,
  ): Promise<Gathered> {
    const { services: { searches, settings: { queryBudgetBytes } }, session } = this.#client;
    const name = textOf(args[1]);
    let endsAtMs = performance.now() + FORWARD_MS_MAX;
    let bytesMax = Math.ceil(queryBudgetBytes * UNRESERVED_BUDGET_SHARE);
    for (let index = checked;;) {
      const results = index === null ? [null] : await this.#askAll(request, args, index, bytesMax);
      if (index !== null && coversAllSlots(results)) {
        const sizes = results.map(({ bytes }) => bytes), bytes = sizes.reduce((a, b) => a + b);
        checkQueryBytes(bytes, queryBudgetBytes * share);
        if (!results.some(({ isWithheld }) => isWithheld)) return { index, results, bytes };
        bytesMax = Math.ceil(Math.max(...sizes) * GROWTH_FACTOR);
        await this.#reserve(index, bytes * GROWTH_FACTOR);
        endsAtMs = performance.now() + FORWARD_MS_MAX;
        continue;
      }
      if (performance.now() > endsAtMs) {
        fail("TRYAGAIN the shard groups disagree on their slots or indexes");
      }
      if (results.includes(null)) await this.#synchronize(name);
      await pause();
      index = searches.find(session.database, name);
      if (
        session.permissions !== null && index !== null &&
        index.definition.id !== checked?.definition.id
      ) {
        fail("TRYAGAIN the index has changed since the permissions were checked");
      }
      await loadLanguage(index?.definition.language);
    }
  }

  /** Releases the reservation for the results of `gather()`. */
  release(): void {
    this.#releaseTransfer?.();
    this.#releaseTransfer = null;
  }

  async #reserve({ memory }: SearchIndex, bytes: number): Promise<void> {
    const { services: { settings }, session } = this.#client, startMs = performance.now();
    this.release();
    this.#releaseTransfer = await reserveTransfer(memory.words, bytes, settings.queryBudgetBytes);
    if (session.isClosing || performance.now() - startMs > RESERVATION_MS_MAX) {
      fail("ERR Timeout limit was reached while other queries used search-query-memory");
    }
  }

  async #askAll(
    request: ShardRequest,
    args: readonly Uint8Array[],
    { definition }: SearchIndex,
    bytesMax: number,
  ): Promise<ShardResult[]> {
    const fingerprint = fingerprintOf(definition);
    const words = [`${bytesMax}`, ...request, fingerprint, ...args];
    const texts = await Promise.all(
      this.#groups.map((group) => this.#ask(group, "PART", ...words)),
    );
    return texts.map((text) => JSON.parse(text));
  }
}

function pause(): Promise<void> {
  return sleep(FORWARD_RETRY_MS);
}

function areDefinitionsChanging(error: unknown): boolean {
  return (error as Error).message === DEFINITIONS_CHANGING;
}

function errorOf(reply: Uint8Array): string | null {
  return reply[0] === MINUS ? textOf(reply.subarray(1, -2)) : null;
}

/** Whether each slot was searched by exactly one group. */
function coversAllSlots(results: readonly ShardResult[]): results is NonNullable<ShardResult>[] {
  if (results.includes(null)) return false;
  const ranges = results.flatMap((result) => result!.slots).sort((a, b) => a[0] - b[0]);
  return ranges.at(-1)?.[1] === SLOTS - 1 &&
    ranges.every(([first], i) => first === (ranges[i - 1]?.[1] ?? -1) + 1);
}

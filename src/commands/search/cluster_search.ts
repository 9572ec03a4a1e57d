// Search commands in a cluster with several shard groups. The node that receives a command
// coordinates it.
//
// The first group's definitions are authoritative: a change is made there and then copied. A query
// names the definition that it expects, so a group that has missed a change, or has joined since,
// is brought up to date on demand.
import { SearchError } from "../../search/definition.ts";
import { SLOTS } from "../../bytes/slots.ts";
import { FORWARD_MS_MAX, FORWARD_RETRY_MS } from "../../limits.ts";
import type { Hits } from "../../search/query/hit.ts";
import type { SearchIndex } from "../../search/search_index.ts";
import { loadLanguage } from "../../search/text/word_forms.ts";
import type { Session } from "../../session.ts";
import type { CommandContext, Finish } from "../context/context.ts";
import { DISCONNECTED, withTurns } from "../context/turns.ts";
import type { Services } from "../services.ts";
import { fail, textOf } from "./argument_reader.ts";
import { isResp3, noSuchIndex } from "./index_access.ts";
import { MergedHits, type Planner, QUERY_TURN_MS, type QueryPlan, timed } from "./query_plan.ts";
import {
  decodeHit,
  type DefinitionList,
  fingerprintOf,
  type ShardResult,
} from "./shard_protocol.ts";

const MINUS = 45, LINE_FEED = 10;
const encoder = new TextEncoder();

export class ClusterSearch {
  readonly #services: Services;
  readonly #session: Session;
  readonly #isResp3: boolean;

  private constructor(c: CommandContext) {
    this.#services = c.services;
    this.#session = c.session;
    this.#isResp3 = isResp3(c);
  }

  /** Null if this node has all keys. */
  static of(c: CommandContext): ClusterSearch | null {
    if (c.services.cluster?.slots.isShared !== true) return null;
    if (!c.isInTransaction) return new ClusterSearch(c);
    return fail(
      "ERR search commands cannot run in a transaction or script in a cluster with several shard groups",
    );
  }

  /** The groups that own slots, in order. */
  get #groups(): number[] {
    const groups = this.#services.cluster!.facts?.groups.filter(({ slots }) => slots.length > 0) ??
      [];
    if (groups.length === 0) fail("CLUSTERDOWN The cluster is down");
    return groups.map(({ number }) => number).sort((a, b) => a - b);
  }

  /** Throws the group's error. Returns the content of a bulk reply. */
  async #ask(group: number, subcommand: string, ...args: (string | Uint8Array)[]): Promise<string> {
    const words = ["FT._SHARD", subcommand, ...args].map((arg) =>
      typeof arg === "string" ? encoder.encode(arg) : arg
    );
    const isRead = subcommand === "QUERY" || subcommand === "DEFINITIONS";
    const reply = await this.#services.shardGroups!.ask(this.#session, group, words, isRead);
    if (reply[0] === MINUS) fail(textOf(reply.subarray(1, -2)));
    return textOf(reply.subarray(reply.indexOf(LINE_FEED) + 1, -2));
  }

  async definitions(): Promise<DefinitionList> {
    return JSON.parse(await this.#ask(this.#groups[0], "DEFINITIONS"));
  }

  async synchronize(): Promise<DefinitionList> {
    const list = await this.definitions(), text = JSON.stringify(list);
    await Promise.all(this.#groups.slice(1).map((group) => this.#ask(group, "ADOPT", text)));
    return list;
  }

  /** Runs a command that changes an index. `isEverywhere` is for one that also deletes keys. */
  async change(args: readonly Uint8Array[], isEverywhere: boolean): Promise<Finish> {
    const [first, ...others] = this.#groups;
    // This fails before anything has changed if a group is unavailable.
    await this.synchronize();
    await this.#ask(first, "CHANGE", ...args);
    if (isEverywhere) await Promise.all(others.map((group) => this.#ask(group, "CHANGE", ...args)));
    await this.synchronize();
    return (reply) => reply.ok();
  }

  /**
   * `checked` is the local index for which the user's permissions were checked, if there is one.
   */
  async query(
    args: readonly Uint8Array[],
    planner: Planner,
    checked: SearchIndex | null,
  ): Promise<Finish> {
    const { searches } = this.#services, session = this.#session, name = textOf(args[1]);
    const endsAtMs = performance.now() + FORWARD_MS_MAX;
    for (let index = checked;;) {
      const results = index === null ? [null] : await this.#askAll(args, index);
      if (index !== null && coversAllSlots(results)) {
        return this.#merge(planner(args, index.definition), results, index);
      }
      if (performance.now() > endsAtMs) {
        fail("TRYAGAIN the shard groups disagree on their slots or indexes");
      }
      if (results.includes(null)) {
        const list = await this.synchronize();
        if (!list.some(([each, { aliases }]) => each === name || aliases?.includes(name))) {
          fail(noSuchIndex(name));
        }
      }
      await new Promise((resolve) => setTimeout(resolve, FORWARD_RETRY_MS));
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

  #askAll(args: readonly Uint8Array[], { definition }: SearchIndex): Promise<ShardResult[]> {
    const fingerprint = fingerprintOf(definition);
    return Promise.all(
      this.#groups.map(async (group) =>
        JSON.parse(await this.#ask(group, "QUERY", fingerprint, ...args))
      ),
    );
  }

  async #merge(
    plan: QueryPlan,
    results: readonly NonNullable<ShardResult>[],
    index: SearchIndex,
  ): Promise<Finish> {
    const hits = plan.requests.map((request, number) => {
      const parts = results.map(({ hits }, group): Hits => ({
        total: hits[number].total,
        flow: (function* () {
          for (const hit of hits[number].hits) yield decodeHit(hit, group / results.length);
        })(),
      }));
      return new MergedHits(request, parts);
    });
    const summaries = results.map(({ summary }) => summary), { searches } = this.#services;
    const work = timed(
      plan.finish({ hits, summaries, index, searches, isResp3: this.#isResp3 }),
      plan.timeoutMs,
    );
    const finish = await withTurns(this.#services, this.#session, work, QUERY_TURN_MS);
    if (finish === undefined) throw new SearchError(DISCONNECTED);
    return finish;
  }
}

/** Whether each slot was searched by exactly one group. */
function coversAllSlots(results: readonly ShardResult[]): results is NonNullable<ShardResult>[] {
  if (results.includes(null)) return false;
  const ranges = results.flatMap((result) => result!.slots).sort((a, b) => a[0] - b[0]);
  return ranges.at(-1)?.[1] === SLOTS - 1 &&
    ranges.every(([first], i) => first === (ranges[i - 1]?.[1] ?? -1) + 1);
}

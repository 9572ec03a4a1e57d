// The times at which models were last loaded or unloaded through the proxy.
//
// That time is part of a model's keys. Its record does not expire, or the entries from before the
// first load would hit again. To bound the records, one for all of a server's models replaces them.
import { remembered } from "../../bytes/memoized.ts";
import type { VersionRecord } from "../../process/shared_versions.ts";
import { ALL_MODELS, modelsIn, type RepositoryChange } from "../apis/model_repository.ts";
import { isBelow } from "../upstream/upstream_url.ts";
import type { AdapterStates } from "./adapter_state.ts";
import { shortened } from "./named_version.ts";
import { type NewRecord, timeAfter, type VersionRecords } from "./version_records.ts";

/** The most records for one origin. */
export const LOADS_MAX = 1024;
/** A client chooses the path. A load under a longer root counts for all models of the origin. */
const ROOT_LENGTH_MAX = 512;
/** How long a replaced record remains, so that all its copies learn of its expiry. */
const REPLACED_MS = 60_000;

type LoadsByModel = ReadonlyMap<string, readonly VersionRecord[]>;

export class ModelLoads {
  readonly #records: VersionRecords;
  readonly #byModel: (byId: VersionRecords["byId"]) => LoadsByModel = remembered((byId) =>
    Map.groupBy(byId.values().filter(({ isLoad }) => isLoad), ({ model }) => model)
  );

  constructor(records: VersionRecords) {
    this.#records = records;
  }

  /** Returns the Unix time of the last change of `model` or of the model in the URL, or 0. */
  timeOf(url: string, model: string): number {
    const { byId } = this.#records;
    if (byId.size === 0) return 0;
    const loads = this.#byModel(byId);
    if (loads.size === 0) return 0;
    let atMs = Math.max(latestMs(loads, url, ALL_MODELS), latestMs(loads, url, model));
    for (const name of modelsIn(url)) atMs = Math.max(atMs, latestMs(loads, url, name));
    return atMs;
  }

  /**
   * Retires a model's entries and calls, unless the adapters have remained as the last change left them.
   * Resolves when that is saved, or saving has failed.
   */
  async add(change: RepositoryChange, adapters?: AdapterStates): Promise<void> {
    const records = this.#records;
    // The time must follow that of another node's load, even if its clock is ahead.
    await records.refresher.runAgain();
    if (adapters !== undefined && this.#isRepeated(change, adapters)) return;
    if (await records.publish(this.#recordsFor(change, adapters?.after))) return;
    records.parts.log.warnOnce(
      "the proxy cannot yet save that a model was loaded or unloaded; " +
        "until it can, the model's old answers may hit on other nodes or after a restart",
    );
  }

  #isRepeated({ root, model }: RepositoryChange, { before, after }: AdapterStates): boolean {
    const last = this.#records.byId.get(idOf(root, model));
    // A record that expires has been replaced, and misses later changes.
    return after !== undefined && after === before && after === last?.adapters &&
      last.expiresAtMs === undefined;
  }

  #recordsFor({ root, model, action }: RepositoryChange, adapters?: string): NewRecord[] {
    const origin = root.split("/", 3).join("/");
    const known = [...this.#records.byId.values()]
      .filter((it) => it.isLoad && it.expiresAtMs === undefined && isBelow(it.upstream, origin));
    const changedAtMs = timeAfter(known.reduce((atMs, it) => Math.max(atMs, it.changedAtMs), 0));
    const recordOf = (upstream: string, name: string): NewRecord => ({
      id: idOf(upstream, name),
      upstream,
      model: name,
      version: `${action}ed`,
      source: "command",
      isLoad: true,
      changedAtMs,
    });
    const own = recordOf(root, shortened(model));
    const fits = known.length < LOADS_MAX || known.some(({ id }) => id === own.id);
    if (fits && root.length <= ROOT_LENGTH_MAX) return [{ ...own, adapters }];
    const shared = recordOf(origin, ALL_MODELS);
    const expiresAtMs = Date.now() + REPLACED_MS;
    const replaced = known.filter(({ id }) => id !== shared.id);
    return [shared, ...replaced.map((record) => ({ ...record, expiresAtMs }))];
  }
}

function idOf(upstream: string, model: string): string {
  return `${upstream} load of ${model}`;
}

function latestMs(loads: LoadsByModel, url: string, model: string): number {
  let atMs = 0;
  for (const { upstream, changedAtMs } of loads.get(shortened(model)) ?? []) {
    if (isBelow(url, upstream)) atMs = Math.max(atMs, changedAtMs);
  }
  return atMs;
}

// Serves other nodes' reads and writes of the key `proxy-versions` from this primary's records of
// model versions. The nodes therefore agree even if the key is flushed, evicted or refused.
import type { Engine } from "../../engine/engine.ts";
import { parseRecords, SharedVersions, VERSIONS_KEY } from "../../process/shared_versions.ts";
import type { EntryReply, EntryTask } from "../../server/entries/entry_task.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class VersionExchange {
  readonly #engine: Engine;
  readonly #versions: SharedVersions;

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#versions = new SharedVersions(engine.services.metrics.memory.versions.text);
  }

  /** `run` runs a task on the key itself. */
  async serve(
    task: EntryTask,
    run: (task: EntryTask) => Promise<EntryReply[]>,
  ): Promise<EntryReply[]> {
    const { store, services: { settings } } = this.#engine;
    if (task.verb === "write") {
      this.#merge(task.entries!.encode(VERSIONS_KEY, task.space!.memory));
      if (store.entryCounts(settings.databaseAt(0)).entries > 0) return await run(task);
      // An empty database stays empty.
      const [reply] = await run({ ...task, verb: "release" });
      return [reply === "lapsed" ? "OK" : reply];
    }
    const [reply] = await run(task);
    if (task.verb !== "read" || typeof reply === "string") return [reply];
    if (reply instanceof Uint8Array) this.#merge(reply);
    const { text } = this.#versions.current;
    return [text === "" ? null : encoder.encode(text)];
  }

  #merge(value: Uint8Array): void {
    const { services } = this.#engine;
    const text = decoder.decode(value);
    if (text === this.#versions.current.text) return;
    for (const line of this.#versions.merge(parseRecords(text)) ?? []) services.log("info", line);
    services.cluster!.noteCatalogChange();
  }
}

// Runs a thread's saves of graphs one after the other, and merges the requests that arrive meanwhile.
import type { Clock } from "../../clock.ts";
import { lateImport, LoadFailure } from "../../runtime/late_import.ts";
import { type Pace, runPaced } from "../../runtime/pacing.ts";
import { sleep } from "../../runtime/sleep.ts";
import { IndexMemory } from "../memory/index_memory.ts";
import type { GraphDirectory } from "./graph_directory.ts";
import type { GraphSaver } from "./graph_saver.ts";

const importSaver = lateImport("the saving of graphs", () => import("./graph_saver.ts"));

/** The pauses leave CPU to clients, and let the snapshot thread grant disk space to the WAL. */
const PACES: Readonly<Record<"running" | "stopping", Pace>> = {
  running: { sliceMs: 4, pause: () => sleep(1) },
  stopping: { sliceMs: Infinity, pause: () => Promise.resolve() },
};

export class GraphSaveQueue {
  #saver: GraphSaver | null = null;
  #last: Promise<void> = Promise.resolve();
  readonly #waiting: Set<string> = new Set();

  constructor(
    readonly directory: GraphDirectory,
    readonly memory: WebAssembly.Memory | null,
    readonly clock: Pick<Clock, "nowMs">,
    readonly role: "running" | "stopping",
  ) {}

  /** Runs `GraphSaver.save()`, and then removes the files of dropped indexes. */
  update(which: "changed" | "requested"): Promise<void> {
    if (this.#waiting.has(which)) return this.#last;
    this.#waiting.add(which);
    this.#last = this.#last.then(async () => {
      this.#waiting.delete(which);
      await this.#save(which);
      this.directory.removeOrphans();
    });
    return this.#last;
  }

  async #save(which: "changed" | "requested"): Promise<void> {
    const { directory, memory, clock, role } = this;
    if (memory === null || !new IndexMemory(memory).hasHadGraph) return;
    try {
      this.#saver ??= new (await importSaver()).GraphSaver(directory, memory, clock, role);
    } catch (error) {
      // The next update loads it again.
      if (error instanceof LoadFailure) return;
      throw error;
    }
    await runPaced(this.#saver.save(which), PACES[role]);
  }
}

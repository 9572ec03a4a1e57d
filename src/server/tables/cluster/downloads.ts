// Gives a cluster's node the files that its manifests name, and those that a primary has offered.
//
// A file is downloaded under another ID, and takes its name once it is checked and synced. A damaged copy
// thus serves its other pages until then.
import type { VersionFile } from "../../../commands/tables/manager_requests.ts";
import { badPagesOf } from "../../../commands/tables/scrub_results.ts";
import { fileNameOf } from "../../../tables/file_format.ts";
import { TableError } from "../../../tables/table_error.ts";
import { randomId } from "../../../tables/table_keys.ts";
import type { TableHost } from "../table_host.ts";
import { askStorage } from "./storage_requests.ts";

/** Each may buffer 32 MB. A large file leaves the second one to the others. */
const RUNNING_MAX = 2;
/** An offered file stays this long without a manifest. */
const OFFER_MS = 10_000;
const RETRY_MS = 2000;
/** A file may be damaged in JetStream too, so the rest after each repair is longer. */
const REPAIR_REST_MS_MIN = 5000;
const REPAIR_REST_FACTOR = 8;

interface Offer {
  readonly file: VersionFile;
  /** The group whose storage has it. */
  readonly group: number;
  readonly untilMs: number;
}

/** What the attempts at one file have left. */
interface History {
  restEndsAtMs: number;
  repairCount: number;
  /** Why the last attempt failed. */
  problem: string | null;
}

export class Downloads {
  readonly #host: TableHost;
  /** All four are by the file's name. */
  #named = new Map<string, VersionFile>();
  readonly #offers = new Map<string, Offer>();
  readonly #histories = new Map<string, History>();
  readonly #running = new Set<string>();

  constructor(host: TableHost) {
    this.#host = host;
  }

  /** Takes the files of all manifests, every second and after each change. */
  follow(files: readonly VersionFile[]): void {
    const nowMs = performance.now();
    const before = this.#named;
    const servedFirst = files.toSorted((a, b) => Number(b.willBeServed) - Number(a.willBeServed));
    this.#named = new Map(servedFirst.map((file) => [fileNameOf(file.name, file.id), file]));
    for (const [fileName, { untilMs }] of this.#offers) {
      // Once a manifest has named a file, that alone decides.
      const isDropped = before.has(fileName) && !this.#named.has(fileName);
      if (untilMs <= nowMs || isDropped) this.#offers.delete(fileName);
    }
    for (const fileName of this.#histories.keys()) {
      if (!this.#isWanted(fileName)) this.#histories.delete(fileName);
    }
    this.#startDue();
  }

  offer(files: readonly VersionFile[], group: number): void {
    const untilMs = performance.now() + OFFER_MS;
    for (const file of files) {
      this.#offers.set(fileNameOf(file.name, file.id), { file, group, untilMs });
    }
    this.#startDue();
  }

  /** Whether a file must stay, because its manifest may be on its way. */
  isOffered(fileName: string): boolean {
    return this.#offers.has(fileName);
  }

  /** Whether a file is being downloaded, or waits for its turn. */
  isPending(file: VersionFile): boolean {
    const fileName = fileNameOf(file.name, file.id);
    return this.#running.has(fileName) || this.#isWanted(fileName) && this.#isDue(fileName, file);
  }

  /** Returns why this node lacks a file, if its download has failed. */
  problemOf({ name, id }: VersionFile): string | null {
    const fileName = fileNameOf(name, id);
    return this.#host.files.has(fileName) ? null : this.#histories.get(fileName)?.problem ?? null;
  }

  #isWanted(fileName: string): boolean {
    return this.#named.has(fileName) || this.#offers.has(fileName);
  }

  #isDue(fileName: string, { bytes }: VersionFile): boolean {
    const { files, engine: { services } } = this.#host;
    const isIntact = files.has(fileName, bytes) && badPagesOf(services, fileName) === 0;
    return !isIntact && !this.#running.has(fileName) &&
      (this.#histories.get(fileName)?.restEndsAtMs ?? 0) <= performance.now();
  }

  #startDue(): void {
    const { ownGroup } = this.#host.engine.services.cluster!.slots;
    const start = (fileName: string, file: VersionFile, group: number): void => {
      if (this.#running.size >= RUNNING_MAX || !this.#isDue(fileName, file)) return;
      this.#run(fileName, file, group).catch(this.#host.fail);
    };
    for (const [fileName, { file, group }] of this.#offers) start(fileName, file, group);
    for (const [fileName, file] of this.#named) start(fileName, file, ownGroup);
  }

  async #run(fileName: string, file: VersionFile, group: number): Promise<void> {
    const { files, engine: { services } } = this.#host;
    const history = this.#histories.getOrInsert(fileName, {
      restEndsAtMs: 0,
      repairCount: 0,
      problem: null,
    });
    const isRepair = files.has(fileName);
    this.#running.add(fileName);
    try {
      await this.#download(fileName, file, group);
      history.problem = null;
      if (isRepair) {
        services.log("warning", `replaced the damaged file ${fileName} by the copy in JetStream`);
        history.restEndsAtMs = performance.now() +
          REPAIR_REST_MS_MIN * REPAIR_REST_FACTOR ** history.repairCount;
        history.repairCount++;
      }
    } catch (error) {
      const { message } = TableError.from(error);
      if (history.problem === null && this.#isWanted(fileName)) {
        services.log("warning", `cannot download the file ${fileName}: ${message}`);
      }
      history.problem = message;
      history.restEndsAtMs = performance.now() + RETRY_MS;
    }
    this.#running.delete(fileName);
    this.#startDue();
  }

  async #download(
    fileName: string,
    { name, id, bytes }: VersionFile,
    group: number,
  ): Promise<void> {
    const { files, engine: { services } } = this.#host;
    const newName = fileNameOf(name, randomId());
    const reservation = await files.create([{ fileName: newName, bytes }]);
    using _reservation = reservation;
    try {
      await askStorage(services, {
        type: "tables-download",
        id,
        path: files.pathOf(newName),
        group,
      });
      await files.finish(newName);
      await files.rename(newName, fileName);
      services.metrics.badPages.set(fileName, 0);
    } finally {
      await files.delete(newName);
    }
  }
}

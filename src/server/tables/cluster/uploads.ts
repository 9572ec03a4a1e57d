// Keeps one copy of each of the group's files in JetStream.
//
// Any node uploads a named file that is missing there, and the primary goes first. The primary also removes
// the copies of the files that its own collector has deleted.
import type { VersionFile } from "../../../commands/tables/manager_requests.ts";
import { badPagesOf } from "../../../commands/tables/scrub_results.ts";
import { formatMemorySize } from "../../../config/memory_size.ts";
import type { StoredTables } from "../../../process/cluster_requests.ts";
import { fileNameOf, parseFileName } from "../../../tables/file_format.ts";
import { totalBytesOf } from "../../../tables/manifest.ts";
import { TableError } from "../../../tables/table_error.ts";
import type { TableHost } from "../table_host.ts";
import { askStorage, isPrimary } from "./storage_requests.ts";

const REVIEW_MS = 5000;
/** A large file leaves the second upload to the others. */
const RUNNING_MAX = 2;
/** How long a node waits for the upload of another, if it is a replica, and if its copy is damaged. */
const REPLICA_DELAY_MS = 10_000;
const DAMAGED_DELAY_MS = 60_000;
/** The next attempt waits this many times as long as a failed one took, for each failure so far. */
const REST_FACTOR = 10;

interface Failure {
  readonly error: TableError;
  readonly count: number;
  readonly restEndsAtMs: number;
}

export class Uploads {
  readonly #host: TableHost;
  /** The files of all manifests, or null if some may be unknown. */
  #named: readonly VersionFile[] | null = null;
  /** All four are by the version's ID. */
  #stored = new Set<string>();
  readonly #running = new Map<string, Promise<void>>();
  readonly #failures = new Map<string, Failure>();
  /** Since when JetStream has lacked each named file. */
  #gaps = new Map<string, number>();
  #reviewAtMs: number = 0;
  #lastReview: Promise<unknown> = Promise.resolve();
  #isFilling: boolean = false;
  /** The uploads that are running or waiting, and how to start each waiting one. */
  #queuedCount: number = 0;
  readonly #queue: (() => void)[] = [];

  constructor(host: TableHost) {
    this.#host = host;
    host.folder.onDeleted((fileName) => {
      this.#failures.delete(parseFileName(fileName)!.id);
      this.#reviewAtMs = 0;
    });
  }

  /** Takes the files of all manifests, every second and after each change. */
  follow(files: readonly VersionFile[] | null): void {
    this.#named = files;
    if (performance.now() >= this.#reviewAtMs) this.review().catch(this.#host.fail);
  }

  /** Compares JetStream with the manifests. The next review repeats what fails. */
  review(): Promise<void> {
    this.#reviewAtMs = Infinity;
    const done = this.#lastReview.then(() => this.#review()).catch((error) =>
      void TableError.from(error)
    );
    this.#lastReview = done.catch(() => {});
    return done.finally(() => {
      this.#reviewAtMs = Math.min(this.#reviewAtMs, performance.now() + REVIEW_MS);
    });
  }

  /** Resolves to the bytes that JetStream has for further files, beyond those of running loads. */
  async room(): Promise<number> {
    const { files, engine: { services } } = this.#host;
    await this.review();
    const awaited = files.versions().filter(({ id }) => !this.#stored.has(id));
    return await askStorage<number>(services, { type: "tables-room" }) - totalBytesOf(awaited);
  }

  /** Uploads a file of this node, unless JetStream has it. Rejects with a `TableError`. */
  store(file: VersionFile): Promise<void> {
    const { id } = file;
    return this.#running.getOrInsertComputed(
      id,
      () => this.#storeInTurn(file).finally(() => this.#running.delete(id)),
    );
  }

  async #storeInTurn(file: VersionFile): Promise<void> {
    if (this.#stored.has(file.id)) return;
    this.#queuedCount++;
    if (this.#queuedCount > RUNNING_MAX) {
      await new Promise<void>((resolve) => this.#queue.push(resolve));
    }
    try {
      await this.#store(file);
    } finally {
      this.#queuedCount--;
      this.#queue.shift()?.();
    }
  }

  async #store({ name, id, bytes }: VersionFile): Promise<void> {
    const { files, engine: { services } } = this.#host;
    const startMs = performance.now();
    const failure = this.#failures.get(id);
    if (failure !== undefined && startMs < failure.restEndsAtMs) throw failure.error;
    try {
      const roomBytes = await askStorage<number>(services, { type: "tables-room" });
      if (bytes > roomBytes) throw new TableError(shortageText(bytes, roomBytes));
      await askStorage(services, {
        type: "tables-upload",
        id,
        path: files.pathOf(fileNameOf(name, id)),
      });
    } catch (cause) {
      const error = new TableError(
        `the version cannot be stored in JetStream: ${TableError.from(cause).message}`,
      );
      // An upload that fills NATS also stops clients' writes for a moment.
      const count = (failure?.count ?? 0) + 1;
      const restMs = REST_FACTOR * count * (performance.now() - startMs);
      this.#failures.set(id, { error, count, restEndsAtMs: performance.now() + restMs });
      throw error;
    }
    this.#failures.delete(id);
    this.#stored.add(id);
  }

  async #review(): Promise<void> {
    const { files, engine: { services } } = this.#host;
    const { all, complete } = await askStorage<StoredTables>(services, { type: "tables-list" });
    this.#stored = new Set(complete);
    // Only manifests that were read after the list can prove a copy needless.
    await this.#host.update();
    if (this.#named === null) return;
    const usedIds = new Set([...this.#named, ...files.versions()].map(({ id }) => id));
    const missing = this.#named.filter(({ id }) => !this.#stored.has(id));
    // Chunks without an end are another node's upload.
    const isOpen = ({ id }: VersionFile): boolean => isPrimary(services) || !all.includes(id);
    this.#gaps = new Map(
      missing.filter(isOpen).map(({ id }) => [id, this.#gaps.get(id) ?? performance.now()]),
    );
    if (!this.#isFilling) this.#fillGaps(missing).catch(this.#host.fail);
    const ids = all.filter((id) => !usedIds.has(id));
    if (ids.length === 0 || !isPrimary(services)) return;
    await askStorage(services, { type: "tables-remove", ids });
    for (const id of ids) this.#stored.delete(id);
  }

  async #fillGaps(missing: readonly VersionFile[]): Promise<void> {
    const { files, engine: { services } } = this.#host;
    this.#isFilling = true;
    for (const file of missing) {
      const fileName = fileNameOf(file.name, file.id);
      const roleDelayMs = isPrimary(services) ? 0 : REPLICA_DELAY_MS;
      const delayMs = badPagesOf(services, fileName) > 0 ? DAMAGED_DELAY_MS : roleDelayMs;
      const isDue = performance.now() >= (this.#gaps.get(file.id) ?? Infinity) + delayMs;
      if (!isDue || !files.has(fileName, file.bytes)) continue;
      const hasFailed = this.#failures.has(file.id);
      await this.store(file).catch((error) => {
        const { message } = TableError.from(error);
        if (!hasFailed) {
          services.log("warning", `only the nodes have the file ${fileName}: ${message}`);
        }
      });
    }
    this.#isFilling = false;
  }
}

export function shortageText(bytes: number, roomBytes: number): string {
  return `it needs ${
    formatMemorySize(bytes)
  }, and --cluster-max-bytes or the account's quota leaves ` +
    `${formatMemorySize(Math.max(0, roomBytes))} beside the group's log and snapshots`;
}

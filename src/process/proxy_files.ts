// The model proxy's share of the file descriptors, as one worker sees it.
//
// A request counts as two sockets from its start, because its call opens later and possibly on
// another worker. Idle connections are not counted. Where possible, the
// descriptors that are really unused are checked too.
import type { Settings } from "../config/settings.ts";
import { hasUnusedFiles, openFilesMax } from "../runtime/file_table.ts";
import { connectionFiles, type FileConfig } from "./open_files.ts";
import type { ClientCapacity } from "./worker_messages.ts";
import { everySecond } from "../runtime/second_timer.ts";

/** The fraction of the connections' descriptors that stays free for further RESP clients. */
const CLIENT_FRACTION = 1 / 4;
/** Requests are refused while fewer descriptors are unused. */
const UNUSED_FILES_MIN = 64;
/** The interval at which a worker reports that requests have ended. */
const REPORT_MS = 50;
/** Requests that take less than this fraction of the descriptors are reported once a second. */
const NEGLIGIBLE_FRACTION = 1 / 64;
/** How long the system's answer holds. Asking takes a tenth of a hit's time. */
const CHECK_MS = 1;

export interface ProxyFilesOptions {
  readonly config: FileConfig;
  readonly capacity: ClientCapacity;
  readonly settings: Settings;
  readonly workerIndex: number;
  /** Returns this worker's open requests. */
  openCount(): number;
  /** Called if sockets that are not counted have taken the descriptors. */
  onShort(): void;
}

export class ProxyFiles {
  #timer: ReturnType<typeof setTimeout> | undefined;
  #checkedAtMs = -Infinity;
  /** The descriptors for connections, at the last check. */
  #files = Infinity;

  /** It lasts as long as the thread. */
  constructor(readonly options: ProxyFilesOptions) {
    everySecond(() => this.#report());
  }

  /** Whether a new request fits. `socketCount` is the number that this worker knows to be open. */
  allows(socketCount: number): boolean {
    const { config, capacity, settings, openCount, onShort } = this.options;
    const nowMs = performance.now(), isDue = nowMs - this.#checkedAtMs >= CHECK_MS;
    const limit = isDue ? openFilesMax() : null, filesMax = limit ?? capacity.filesMax;
    if (isDue && filesMax !== null) this.#files = connectionFiles(config, capacity, filesMax);
    const files = this.#files, own = 2 * openCount();
    const kept = Math.min(settings.clientsMax, settings.connectedClients + files * CLIENT_FRACTION);
    this.#report();
    let sockets = Math.max(0, socketCount - own);
    for (let i = 0; i < config.workerCount; i++) sockets += 2 * settings.proxyRequests(i);
    if (sockets > files - kept) return false;
    const hasUnused = limit === null || hasUnusedFiles(UNUSED_FILES_MIN, limit);
    if (!hasUnused) onShort();
    else if (isDue) this.#checkedAtMs = nowMs;
    return hasUnused;
  }

  #report(): void {
    const { settings, workerIndex, openCount } = this.options, count = openCount();
    settings.setProxyRequests(workerIndex, count);
    if (count === 0) return;
    if (2 * count * this.options.config.workerCount < this.#files * NEGLIGIBLE_FRACTION) return;
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#report();
    }, REPORT_MS);
  }
}

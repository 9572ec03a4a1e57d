// Does the disk thread's work in the test's thread, for an engine started with `--disk-cache`.
import { Demoter, type DemoterOptions } from "../../../src/disk_cache/demoter.ts";
import type { LoggedPath } from "./logged_path.ts";
import type { Disk } from "../../../src/wal/disk/disk_interface.ts";

export class DiskMover {
  readonly logged: string[] = [];
  readonly #path: LoggedPath<Disk>;
  readonly demoter: Demoter;

  constructor(path: LoggedPath<Disk>, options: Partial<DemoterOptions> = {}) {
    const { store, services: { settings }, clock } = path.path.engine;
    this.#path = path;
    this.demoter = new Demoter({
      store,
      settings,
      file: path.path.cacheFile!,
      effects: path.createRecorder(),
      bytesPerDayMax: 0,
      waitMs: 0,
      syncWal() {
        path.sync();
        return () => true;
      },
      nowMs: () => clock.nowMs(),
      log: (_, text) => this.logged.push(text),
      ...options,
    });
  }

  /** Runs one step as the thread does, and writes the WAL. */
  step(): number | null {
    const restMs = this.demoter.step();
    this.#path.write();
    return restMs;
  }

  /** Moves one batch although memory is free. Returns false if none is left, or the ring must be swept first. */
  moveBatch(): boolean {
    const { disk, account } = this.#path.path.engine.store;
    disk.demandBytes = account.limitBytes;
    const restMs = this.step();
    disk.demandBytes = 0;
    return restMs === 0;
  }

  /** Moves every value that the disk cache takes. */
  moveAll(): Promise<void> {
    return this.repeat(() => this.moveBatch());
  }

  /** Calls `step` and sweeps the ring, until neither makes progress. */
  async repeat(step: () => boolean): Promise<void> {
    const { store: { disk }, disk: tier } = this.#path.path.engine;
    for (;;) {
      while (step());
      if (Math.min(...disk.swept) >= disk.tail) return;
      await tier!.sweep();
    }
  }
}

// Saves the store to JetStream and loads it from there, through temporary snapshot files.
import type { EntryLoader } from "../../persistence/entry_loader.ts";
import { PackingSchedule, type Store } from "../../store/store.ts";
import type { Disk } from "../../wal/disk/disk_interface.ts";
import type { RecordTarget } from "../../wal/files/frame_records.ts";
import { recover } from "../../wal/recovery/recovery.ts";
import type {
  BackupManifest,
  CleanUpRules,
  GivesWay,
  GroupSnapshots,
  Seed,
  SnapshotPosition,
} from "../migration/group_snapshots.ts";
import type { SnapshotManifest, SnapshotStore } from "./snapshot_store.ts";

export interface SnapshotOptions {
  readonly snapshotStore: SnapshotStore;
  /** Holds temporary files. */
  readonly disk: Disk;
  /** Deletes one of them without blocking this thread. */
  removeFile(name: string): Promise<void>;
  readonly loader: EntryLoader;
  readonly store: Store;
  readonly settings: { readonly maxmemoryBytes: number };
  /** Writes a snapshot of the store to `disk` and returns its name. */
  walk(): Promise<string>;
  /** Loads a standalone server's data, or a backup, into the store. Null if there is none. */
  loadDirectory(): Partial<BackupManifest> | null;
}

export class JetStreamSnapshots implements GroupSnapshots {
  /** Whether this node has offered its data directory as the group's seed. */
  hasSeeded = false;
  readonly #options: SnapshotOptions;

  constructor(options: SnapshotOptions) {
    this.#options = options;
  }

  latest(): Promise<SnapshotManifest | null> {
    return this.#options.snapshotStore.find();
  }

  cleanUp(rules: CleanUpRules): Promise<void> {
    return this.#options.snapshotStore.cleanUp(rules);
  }

  deleteAll(): Promise<void> {
    return this.#options.snapshotStore.deleteAll();
  }

  async load(id: string | undefined): Promise<SnapshotPosition | null> {
    const { snapshotStore, disk, store } = this.#options, manifest = await snapshotStore.find(id);
    if (manifest === null) return null;
    const file = disk.create(manifest.name);
    try {
      await snapshotStore.download(manifest, file).finally(() => file.close());
      const packing = new PackingSchedule(store);
      const result = recover(disk, this.#packingLoader(packing));
      if ("error" in result) throw new Error(result.error);
      packing.packIfDue(this.#options.settings.maxmemoryBytes, true);
      return manifest;
    } finally {
      await this.#options.removeFile(manifest.name);
    }
  }

  #packingLoader(packing: PackingSchedule): RecordTarget {
    const { loader, settings } = this.#options;
    return {
      take: (bytes, view, start, end, sequence) => loader.take(bytes, view, start, end, sequence),
      applyDeferred: () => loader.applyDeferred(),
      endFrame: () => {
        const problem = loader.endFrame();
        packing.packIfDue(settings.maxmemoryBytes);
        return problem;
      },
    };
  }

  async seed(): Promise<Seed | null> {
    const manifest = this.#options.loadDirectory();
    if (manifest === null) return null;
    const snapshot = `beginning-${crypto.randomUUID()}`, { slots } = manifest;
    const position = { records: null, coveredBy: 0, ...slots === undefined ? {} : { slots } };
    await this.save(snapshot, () => Promise.resolve(position));
    this.hasSeeded = true;
    return { ...manifest, snapshot };
  }

  async save(
    id: string,
    findPosition: () => Promise<SnapshotPosition | null>,
    givesWay?: GivesWay,
  ): Promise<number | null> {
    const { snapshotStore, disk, walk } = this.#options, temporaryName = await walk();
    try {
      // Read the version before `findPosition` confirms that this node is still primary.
      const version = await snapshotStore.version(), position = await findPosition();
      if (position === null) return null;
      const file = disk.openToRead(temporaryName);
      try {
        const name = temporaryName.replace(/\.tmp$/, "");
        return (await snapshotStore.upload(file, { id, name, ...position }, version, givesWay))
          .bytes;
      } finally {
        file.close();
      }
    } finally {
      await this.#options.removeFile(temporaryName);
    }
  }
}

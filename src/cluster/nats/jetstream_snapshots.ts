// Saves the store to JetStream and loads it from there, through temporary snapshot files.
import type { EntryLoader } from "../../persistence/entry_loader.ts";
import type { Disk } from "../../wal/disk/disk_seam.ts";
import { recover } from "../../wal/recovery/recovery.ts";
import type { GroupSnapshots, SnapshotPosition } from "../migration/group_snapshots.ts";
import type { SnapshotStore } from "./snapshot_store.ts";

export interface SnapshotOptions {
  readonly snapshotStore: SnapshotStore;
  /** Holds temporary files. */
  readonly disk: Disk;
  readonly loader: EntryLoader;
  /** Writes a snapshot of the store to `disk` and returns its name. */
  walk(): Promise<string>;
  /** Loads a standalone server's data into the store. Returns false if there is none. */
  loadStandaloneData(): boolean;
}

export class JetStreamSnapshots implements GroupSnapshots {
  /** Whether this node has offered its standalone data as the group's seed. */
  hasSeeded = false;
  readonly #options: SnapshotOptions;

  constructor(options: SnapshotOptions) {
    this.#options = options;
  }

  async load(id: string | undefined): Promise<SnapshotPosition | null> {
    const { snapshotStore, disk, loader } = this.#options, manifest = await snapshotStore.find(id);
    if (manifest === null) return null;
    const file = disk.create(manifest.name);
    try {
      await snapshotStore.download(manifest, file).finally(() => file.close());
      const result = recover(disk, loader);
      if ("error" in result) throw new Error(result.error);
      return manifest;
    } finally {
      disk.remove(manifest.name);
    }
  }

  async seed(): Promise<string | null> {
    if (!this.#options.loadStandaloneData()) return null;
    const id = `beginning-${crypto.randomUUID()}`;
    await this.save(id, () => Promise.resolve({ records: null, coveredBy: 0 }));
    this.hasSeeded = true;
    return id;
  }

  async save(
    id: string,
    findPosition: () => Promise<SnapshotPosition | null>,
  ): Promise<number | null> {
    const { snapshotStore, disk, walk } = this.#options, temporaryName = await walk();
    try {
      const position = await findPosition();
      if (position === null) return null;
      const file = disk.openToRead(temporaryName);
      try {
        const previous = position.records === null ? null : await snapshotStore.find();
        const name = temporaryName.replace(/\.tmp$/, "");
        const { bytes } = await snapshotStore.upload(file, { id, name, ...position });
        if (previous !== null) await snapshotStore.drop(previous);
        return bytes;
      } finally {
        file.close();
      }
    } finally {
      disk.remove(temporaryName);
    }
  }
}

// Transfers migrating keys as partial snapshots in the source group's snapshot stream.
import type { SlotRange } from "../../bytes/slots.ts";
import type { KeyName } from "../../persistence/snapshot_writer.ts";
import type { Disk } from "../../wal/disk/disk_seam.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";
import type { SlotTransfer } from "../migration/slot_manager.ts";
import type { SnapshotManifest, SnapshotStore } from "./snapshot_store.ts";

interface TransferOptions {
  /** Holds temporary files. */
  readonly disk: Disk;
  /** Writes a partial snapshot to `disk` and returns its name. */
  walk(
    part: { readonly slots: readonly SlotRange[]; readonly keys: readonly KeyName[] | null },
  ): Promise<string>;
  snapshotStoreOf(group: number): SnapshotStore;
  readonly group: number;
}

type TransferManifest = SnapshotManifest & { readonly group: number };

export function createTransfer(
  { disk, walk, snapshotStoreOf, group }: TransferOptions,
): SlotTransfer {
  return {
    async send(slots, keys) {
      const name = await walk({ slots, keys });
      try {
        const file = disk.openToRead(name), id = `slots-${crypto.randomUUID()}`;
        try {
          const manifest = await snapshotStoreOf(group).upload(file, {
            id,
            name,
            records: null,
            coveredBy: 0,
          });
          return encodeJson({ ...manifest, group } satisfies TransferManifest);
        } finally {
          file.close();
        }
      } finally {
        disk.remove(name);
      }
    },
    async receive(bytes, use) {
      const manifest = decodeJson<TransferManifest>(bytes), name = `${manifest.id}.tmp`;
      const file = disk.create(name);
      try {
        await snapshotStoreOf(manifest.group).download(manifest, file);
        return await use(file);
      } finally {
        file.close();
        disk.remove(name);
      }
    },
    drop(bytes) {
      const manifest = decodeJson<TransferManifest>(bytes);
      // Leftover chunks only waste space.
      snapshotStoreOf(manifest.group).drop(manifest).catch(() => {});
    },
  };
}

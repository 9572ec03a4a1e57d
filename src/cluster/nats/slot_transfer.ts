// Keys on their way to another group: parts of a snapshot, kept beside the snapshots of the group that gives them.
import type { SlotRange } from "../../bytes/slots.ts";
import type { KeyName } from "../../persistence/snapshot_writer.ts";
import type { Disk } from "../../wal/disk/disk_seam.ts";
import { decodeJson, encodeJson } from "../bigint_json.ts";
import type { SlotTransfer } from "../migration/slot_manager.ts";
import type { SnapshotNote, SnapshotShelf } from "./snapshot_store.ts";

interface TransferOptions {
  /** For files that pass through. */
  readonly disk: Disk;
  /** Writes a part of memory into a file there, and gives its name. */
  walk(
    part: { readonly slots: readonly SlotRange[]; readonly keys: readonly KeyName[] | null },
  ): Promise<string>;
  shelfOf(group: number): SnapshotShelf;
  readonly group: number;
}

type TransferNote = SnapshotNote & { readonly group: number };

export function createTransfer({ disk, walk, shelfOf, group }: TransferOptions): SlotTransfer {
  return {
    async send(slots, keys) {
      const name = await walk({ slots, keys });
      try {
        const file = disk.openToRead(name), id = `slots-${crypto.randomUUID()}`;
        try {
          const note = await shelfOf(group).put(file, { id, name, records: null, coveredBy: 0 });
          return encodeJson({ ...note, group } satisfies TransferNote);
        } finally {
          file.close();
        }
      } finally {
        disk.remove(name);
      }
    },
    async receive(bytes, use) {
      const note = decodeJson<TransferNote>(bytes), name = `${note.id}.tmp`;
      const file = disk.create(name);
      try {
        await shelfOf(note.group).take(note, file);
        return await use(file);
      } finally {
        file.close();
        disk.remove(name);
      }
    },
    drop(bytes) {
      const note = decodeJson<TransferNote>(bytes);
      // What is left takes space, and nothing else.
      shelfOf(note.group).drop(note).catch(() => {});
    },
  };
}

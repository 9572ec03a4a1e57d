// Streams a point-in-time copy of a primary's data to `mayfly cluster backup`.
import type { BatchSender } from "./batch_sender.ts";
import type { Catalog } from "./catalog.ts";
import type { BackupManifest } from "./migration/group_snapshots.ts";
import type { KeyCopy } from "./migration/key_copy.ts";
import { NOT_PRIMARY, type SlotManager } from "./migration/slot_manager.ts";
import { commitRenames } from "./rename_barrier.ts";
import type { Store } from "../store/store.ts";

/** A backup whose client has read nothing for this long is discarded. */
const BACKUP_IDLE_MS_MAX = 60_000;

export interface BackupOptions {
  readonly group: number;
  readonly store: Store;
  readonly slots: SlotManager;
  readonly sender: BatchSender;
  readonly catalog: Catalog;
}

interface Backup {
  readonly id: string;
  readonly copy: KeyCopy;
  /** Resolves to true once everything in the copy is committed. */
  readonly isCommitted: Promise<boolean>;
  readonly stopWatching: () => void;
  readAtMs: number;
}

export class BackupSource {
  readonly #options: BackupOptions;
  #backup: Backup | null = null;

  constructor(options: BackupOptions) {
    this.#options = options;
  }

  /** Starts a backup, cancelling any earlier one, and returns its ID. Throws if not primary. */
  async start(): Promise<string> {
    const { group, store, slots, sender, catalog } = this.#options, isPrimary = slots.inTerm();
    if (!isPrimary()) throw new Error(NOT_PRIMARY);
    const openGate = store.renameGate.close();
    if (!await commitRenames(store, sender) || !isPrimary()) {
      openGate();
      throw new Error(NOT_PRIMARY);
    }
    this.#end();
    const { copy, stopWatching } = slots.startCopy(null);
    const isCommitted = copy.scanned.then(async () => {
      openGate();
      // Once this flush commits, the copy has collected the effects of every change that the scan
      // has seen.
      await sender.flush();
      stopWatching();
      const manifest: BackupManifest = { group, slots: slots.entries, catalog: catalog.contents };
      copy.addHeader(JSON.stringify(manifest));
      return await sender.flush() && isPrimary();
    });
    const id = crypto.randomUUID();
    this.#backup = { id, copy, isCommitted, stopWatching, readAtMs: performance.now() };
    return id;
  }

  /** Returns the next piece, which may be empty, or null at the end. Throws on failure. */
  async read(id: string): Promise<Uint8Array | null> {
    const backup = this.#backup;
    if (backup?.id !== id) throw new Error("the backup has expired, or another has replaced it");
    backup.readAtMs = performance.now();
    const { copy } = backup;
    if (copy.isScanSent && !await backup.isCommitted) throw new Error(NOT_PRIMARY);
    copy.check();
    if (!copy.isScanSent || copy.backlogBytes > 0) return await copy.next();
    this.#end();
    return null;
  }

  /** Call periodically. Ends a backup that its client has abandoned. */
  tick(): void {
    if (performance.now() - (this.#backup?.readAtMs ?? Infinity) > BACKUP_IDLE_MS_MAX) this.#end();
  }

  #end(): void {
    this.#backup?.stopWatching();
    this.#backup?.copy.close();
    this.#backup = null;
  }
}

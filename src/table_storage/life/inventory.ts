// The records of all files of tables, with their pins, and the versions that name them.
import { isRewritePending } from "../../commands/tables/erased_rows.ts";
import type { FileOrder } from "../../commands/tables/manager_requests.ts";
import { fileNameOf, parseFileName } from "../../table_format/file_format.ts";
import { hasFiles, isFileOf } from "../../table_format/manifest.ts";
import { CHECK_PERIOD_MS } from "./attempt.ts";
import { type CopyState, FileRecord, type Pin } from "./file_record.ts";
import type { Scan } from "./plan_facts.ts";
import { reasonToStay } from "./planner.ts";
import type { FoundTables, Ports, TableChanges, Use, WatchedTable } from "./ports.ts";

/** Erasures often come in a series, which one rewrite should cover. */
const REWRITE_DELAY_MS = 20_000;

export class Inventory {
  scan: Scan = { tables: [], isComplete: false, isPrimary: false, unreadableNames: new Set() };
  /** False if the last attempt could not read the manifests. */
  hasScanned: boolean = false;
  readonly #ports: Ports;
  /** By the file's name. */
  readonly #records = new Map<string, FileRecord>();
  /** By the backup's ID. Each new record gets these too. */
  readonly #backups = new Map<string, Pin>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  get files(): FileRecord[] {
    return [...this.#records.values()];
  }

  /** In a cluster, those in the slots that the group serves. */
  get tables(): WatchedTable[] {
    return this.scan.tables.filter(({ isArriving }) => !isArriving);
  }

  get hasBackup(): boolean {
    return this.#backups.size > 0;
  }

  get(fileName: string): FileRecord | undefined {
    return this.#records.get(fileName);
  }

  /** Returns the records of a table's versions. */
  filesOf({ name, manifest }: WatchedTable): FileRecord[] {
    return manifest?.versions.flatMap(({ id }) => this.get(fileNameOf(name, id)) ?? []) ?? [];
  }

  /** Returns a file's record, which it creates if there is none. */
  recordOf(name: string, id: string, bytes: number): FileRecord {
    return this.#records.getOrInsertComputed(fileNameOf(name, id), () => {
      const file = new FileRecord(name, id, bytes);
      this.#records.delete(fileNameOf("", id));
      file.pins = [{ reason: "new", untilMs: -Infinity }, ...this.#backups.values()];
      if (this.#ports.group !== null) file.stored = "unknown";
      file.at("check").isAwaited = true;
      return file;
    });
  }

  /** Notes a copy that this server has created or found. */
  add({ fileName, bytes }: FileOrder, copy: CopyState): FileRecord {
    const { name, id } = parseFileName(fileName)!;
    const file = this.recordOf(name, id, bytes);
    file.copy = copy;
    if (copy === "partial" && file.stored === "unknown") file.stored = "absent";
    return file;
  }

  /** Pins all files for a backup, or changes the time of its pin. */
  pinForBackup(id: string, untilMs: number): void {
    const pin = this.#backups.getOrInsertComputed(id, () => {
      const added: Pin = { reason: "backup", untilMs };
      for (const file of this.#records.values()) file.pins = [...file.pins, added];
      return added;
    });
    pin.untilMs = untilMs;
  }

  /** Reads the manifests, and ends the pins that had expired before. */
  async follow(): Promise<TableChanges> {
    const { clock, manifests } = this.#ports;
    const startMs = clock.nowMs();
    const pins = new Set(this.#backups.values());
    // While scans fail, as during an import at startup, pins pile up. They end with the second good scan.
    for (const file of this.hasScanned ? this.#records.values() : []) {
      for (const pin of file.pins) pins.add(pin);
    }
    const expired = new Set(pins.values().filter(({ untilMs }) => untilMs <= startMs));
    const found = await manifests.read();
    this.hasScanned = found !== null;
    const changes = this.#takeScan(found ?? { ...this.scan, isComplete: false });
    // A pin may have been renewed meanwhile.
    if (found?.isComplete) this.#unpin((pin) => expired.has(pin) && pin.untilMs <= startMs);
    return changes;
  }

  #takeScan(found: FoundTables): TableChanges {
    const { tables } = found;
    const removed = new Set(this.scan.tables);
    const added = tables.filter((table) => !removed.delete(table));
    const unreadable = tables.filter(({ manifest }) => manifest === null);
    this.scan = { ...found, unreadableNames: new Set(unreadable.map(({ name }) => name)) };
    const changed = new Set([...removed].flatMap((table) => this.filesOf(table)));
    for (const file of changed) file.uses = file.uses.filter(({ table }) => !removed.has(table));
    for (const table of added) {
      const { name, manifest } = table;
      for (const version of manifest !== null && hasFiles(manifest) ? manifest.versions : []) {
        const file = this.recordOf(name, version.id, version.bytes);
        file.uses = [...file.uses, { table, version }];
        changed.add(file);
      }
    }
    // The memory of the files that are no longer served, by their tables' names.
    const freed = new Map<string, number>();
    for (const { name, isServed, uses, memory, inheritedBytes, bytes } of changed) {
      if (isServed && !uses.some(isServing)) {
        freed.set(name, memory === "none" ? inheritedBytes : bytes);
      }
    }
    for (const file of changed) this.#followUses(file, freed.get(file.name) ?? 0);
    return { added, removed: [...removed] };
  }

  #followUses(file: FileRecord, freedBytes: number): void {
    const nowMs = this.#ports.clock.nowMs();
    const { isServed: wasServed, erasingUse: erasingBefore, uses } = file;
    // The first scrub leaves the disk to a load's or a restart's first reads.
    if (file.lastUse === null) file.at("scrub").dueAtMs = nowMs + CHECK_PERIOD_MS;
    file.lastUse = uses[0] ?? file.lastUse;
    file.isServed = uses.some(isServing);
    file.erasingUse = uses.find(({ table, version }) =>
      isRewritePending(version) && !table.isArriving
    );
    if (erasingBefore === undefined) file.at("rewrite").dueAtMs = nowMs + REWRITE_DELAY_MS;
    const isNewlyServed = file.isServed && !wasServed;
    if (isNewlyServed) {
      file.inheritedBytes = file.memory === "none" ? freedBytes : 0;
      file.at("read in").forget();
    }
    if (!file.isServed) file.inheritedBytes = 0;
    // An offer ends once its file is served, or dropped.
    if (isNewlyServed || uses.length === 0) file.unpin("offer");
  }

  /** Also renews the pins of loads, and forgets the files that have no copy left. */
  #unpin(hasEnded: (pin: Pin) => boolean): void {
    const { scan } = this;
    const loads = Map.groupBy(scan.tables.filter(({ loadId }) => loadId), ({ name }) => name);
    for (const [id, pin] of this.#backups) if (hasEnded(pin)) this.#backups.delete(id);
    for (const file of this.#records.values()) {
      if (file.pins.length === 0 && file.uses.length > 0) continue;
      const wasWritten = file.pins.some(isWriting);
      const isLoading = loads.get(file.name)?.some(({ loadId }) => isFileOf(loadId!, file.id));
      file.pins = file.pins.filter((pin) => !hasEnded(pin));
      if (isLoading) file.pin({ reason: "load", untilMs: -Infinity });
      // No manifest follows an offer once the work that has made it is over.
      if (wasWritten && !file.pins.some(isWriting)) file.unpin("offer");
      const isGone = file.uses.length === 0 && file.copy === "absent" && file.memory === "none" &&
        (file.stored === "absent" || !scan.isPrimary);
      if (isGone && reasonToStay(file, scan) === null) this.#records.delete(file.fileName);
    }
  }
}

function isWriting({ reason }: Pin): boolean {
  return reason === "load" || reason === "rewrite" || reason === "conversion";
}

function isServing({ table, version }: Use): boolean {
  return version.state === "served" && !table.isArriving;
}

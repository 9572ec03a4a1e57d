// A standalone server or a shard group with tables, in simulated time. Its methods stand for the commands
// and tools that change tables, and call the nodes' schedulers as these do.
import assert from "node:assert/strict";
import { fileNameOf, parseFileName } from "../../../src/table_format/file_format.ts";
import {
  CLAIM_MS,
  isLoading,
  type Manifest,
  NEW_MANIFEST,
  originOf,
  servedVersion,
  totalBytesOf,
} from "../../../src/table_format/manifest.ts";
import { TableError } from "../../../src/table_format/table_error.ts";
import { randomId } from "../../../src/table_format/table_keys.ts";
import {
  droppable,
  switchedTo,
  trimmed,
  without,
  withStaged,
} from "../../../src/table_format/version_states.ts";
import { randomFrom } from "../store/store_access.ts";
import { type DiskFile, TableNode } from "./simulated_table_node.ts";
import { SimulatedTime } from "./simulated_time.ts";

const PROMISE_DEPTH = 48;
const KEPT_COUNT = 3;
/** A node that has run for this long has had the time to upload its copy. */
const SETTLED_MS = 60_000;

/** The manifests by their tables' names. A garbled one may yet be restored. */
export type Tables = ReadonlyMap<
  string,
  { readonly manifest: Manifest; readonly isGarbled: boolean }
>;

export interface LoadOptions {
  readonly isUpdate?: boolean;
  readonly isStaged?: boolean;
  /** The loader is killed while it writes. */
  readonly isAbandoned?: boolean;
}

export function namedFiles(tables: Tables): Set<string> {
  return new Set(
    tables.entries().flatMap(([name, { manifest }]) =>
      manifest.versions.map(({ id }) => fileNameOf(name, id))
    ),
  );
}

export class SimulatedTables {
  readonly time: SimulatedTime = new SimulatedTime(PROMISE_DEPTH);
  readonly nodes: TableNode[];
  readonly isCluster: boolean;
  /** Returns an integer below its argument. */
  readonly random: (bound: number) => number;
  /** All states of the tables so far, and the index of the last that a crash cannot take back. */
  readonly states: Tables[] = [new Map()];
  syncedIndex: number = 0;
  /** JetStream's copies by their IDs, and its capacity. */
  readonly stream: Map<string, DiskFile> = new Map();
  streamBytes: number = Infinity;
  primary: TableNode;
  term: number = 0;
  /** Whether scans may be slow or incomplete. */
  hasFaults: boolean = false;
  readonly failures: unknown[] = [];
  #electedAtMs: number = -Infinity;

  /** One node is a standalone server. */
  constructor(nodeCount: number, seed: number) {
    this.random = randomFrom(seed).below;
    this.isCluster = nodeCount > 1;
    this.nodes = Array.from({ length: nodeCount }, (_, i) => new TableNode(this, `node ${i}`));
    this.primary = this.nodes[0];
    for (const node of this.nodes) node.start();
  }

  get liveNodes(): TableNode[] {
    return this.nodes.filter(({ life }) => life !== null);
  }

  get tables(): Tables {
    return this.states.at(-1)!;
  }

  /** Whether the primary may still act on what it saw as a replica. */
  get isNewPrimary(): boolean {
    return this.time.nowMs < this.#electedAtMs + 2000;
  }

  async run(ms: number): Promise<void> {
    await this.time.runTo(this.time.nowMs + ms);
    if (this.failures.length > 0) throw this.failures[0];
  }

  /** Runs until the work has ended, and resolves to its result. */
  async complete<Result>(work: Promise<Result>): Promise<Result> {
    let hasEnded = false;
    const result = work.finally(() => {
      hasEnded = true;
    });
    result.catch(() => {});
    for (let step = 0; !hasEnded; step++) {
      assert.ok(step < 10_000, "the work does not end");
      await this.run(100);
    }
    return await result;
  }

  /** Lets work run beside other work. It may fail as a command does. */
  spawn(work: Promise<unknown>): void {
    work.catch((error) => error instanceof TableError || this.failures.push(error));
  }

  servedFileOf(name: string): string {
    return fileNameOf(name, servedVersion(this.tables.get(name)!.manifest)!.id);
  }

  /** Writes a manifest on a node, or deletes it for null. */
  change(
    node: TableNode,
    name: string,
    edit: (manifest: Manifest) => Manifest | null,
    isGarbled?: boolean,
  ): void {
    const before = this.tables.get(name);
    if (!node.isPrimary || node.life === null) throw new TableError("this node is not the primary");
    if (before?.isGarbled && isGarbled === undefined) {
      throw new TableError("the manifest is damaged");
    }
    const manifest = edit(before?.manifest ?? NEW_MANIFEST);
    const tables = new Map(this.tables);
    if (manifest === null) tables.delete(name);
    else tables.set(name, { manifest, isGarbled: isGarbled ?? false });
    const index = this.states.push(tables) - 1;
    node.applied = index;
    for (const replica of this.nodes) {
      this.time.after(this.random(this.hasFaults ? 3000 : 2), () => {
        replica.applied = Math.max(replica.applied, Math.min(index, this.states.length - 1));
      });
    }
  }

  /** Like `change()`, for a command, which replies once the manager has seen it. */
  async command(name: string, edit: (manifest: Manifest) => Manifest | null): Promise<void> {
    const { primary } = this;
    this.change(primary, name, edit);
    await primary.life!.updateAndDelete();
  }

  async load(name: string, bytes: number, options: LoadOptions = {}): Promise<void> {
    const { primary, time } = this;
    const { calls, life } = primary;
    const id = randomId();
    const fileName = fileNameOf(name, id);
    const step = async (edit: (manifest: Manifest) => Manifest): Promise<void> => {
      this.change(primary, name, (manifest) => {
        if (manifest.claim?.id === id && isLoading(manifest, time.nowMs)) return edit(manifest);
        throw new TableError("the load has lost its claim");
      });
      await life!.updateAndDelete();
    };
    await this.command(name, (manifest) => {
      if (isLoading(manifest, time.nowMs)) throw new TableError("another load is running");
      const base = options.isUpdate && manifest.served > 0 && { base: manifest.served };
      return {
        ...manifest,
        claim: { id, percent: 0, expiresAtMs: time.nowMs + CLAIM_MS, ...base },
      };
    });
    try {
      const spare = (): Manifest["versions"] =>
        droppable(this.tables.get(name)?.manifest ?? NEW_MANIFEST);
      while (await calls.create([{ fileName, bytes }], totalBytesOf(spare())) < 0) {
        await step((manifest) => without(manifest, spare().slice(0, 1)));
      }
      await life!.ports.clock.sleep(this.random(3000));
      if (options.isAbandoned) return;
      await calls.finish(fileName);
      await calls.publish([{ name, id, bytes, willBeServed: !options.isStaged }], true);
      await step((manifest) => {
        const number = manifest.lastNumber + 1;
        const origin = manifest.claim!.base !== undefined &&
          { origin: originOf(servedVersion(manifest)!) };
        const version = {
          id,
          number,
          bytes,
          loadedAtMs: 0,
          rowCount: 1000,
          pageCount: 100,
          ...origin,
        };
        const staged = withStaged({ ...manifest, claim: null }, version);
        return trimmed(options.isStaged ? staged : switchedTo(staged, number), KEPT_COUNT);
      });
    } catch (error) {
      await step((manifest) => ({ ...manifest, claim: null })).catch(TableError.from);
      throw error;
    }
  }

  /** Serves the kept version with this index. */
  async switchTo(name: string, index: number): Promise<void> {
    const version = this.tables.get(name)?.manifest.versions[index];
    if (version === undefined) return;
    await this.primary.calls.publish([{
      ...version,
      name,
      willBeServed: version.state === "staged",
    }], false);
    await this.command(
      name,
      (manifest) =>
        manifest.versions.some(({ number }) => number === version.number)
          ? switchedTo(manifest, version.number)
          : manifest,
    );
  }

  erase(name: string): Promise<void> {
    return this.command(name, (manifest) => {
      if (isLoading(manifest, this.time.nowMs)) throw new TableError("a load is running");
      const versions = manifest.versions.map((it) => ({
        ...it,
        erasedCount: (it.erasedCount ?? 0) + 1,
      }));
      return { ...manifest, versions, claim: null };
    });
  }

  /** Its point in time is in the first half of its duration. */
  async backUp(node: TableNode, durationMs: number): Promise<void> {
    const { calls, life } = node;
    const id = randomId();
    await calls.pinForBackup(id, 2 * durationMs);
    await life!.ports.clock.sleep(this.random(durationMs / 2));
    const needed = namedFiles(node.tables);
    node.backups.add(needed);
    await life!.ports.clock.sleep(durationMs / 2);
    node.backups.delete(needed);
    await calls.pinForBackup(id, 0);
  }

  /** A standalone server loses what it has not synced. In a cluster, any live node takes over. */
  crash(node: TableNode): void {
    node.crash();
    if (!this.isCluster) {
      this.states.length = this.syncedIndex + 1 +
        this.random(this.states.length - this.syncedIndex);
    }
    const { liveNodes } = this;
    if (node.isPrimary && liveNodes.length > 0) {
      this.elect(liveNodes[this.random(liveNodes.length)]);
    }
  }

  elect(node: TableNode): void {
    this.primary = node;
    this.term++;
    this.#electedAtMs = this.time.nowMs;
    node.applied = this.states.length - 1;
  }

  assertNoIntactCopy(fileName: string): void {
    const settled = this.liveNodes.filter(({ startedAtMs }) =>
      startedAtMs + SETTLED_MS < this.time.nowMs
    );
    const copies = [
      this.stream.get(parseFileName(fileName)!.id),
      ...settled.map(({ files }) => files.get(fileName)),
    ];
    assert.ok(
      !copies.some((it) => it?.isFinished && it.badCount === 0),
      `the damage of ${fileName} replaces an intact copy`,
    );
  }

  /** Asserts that each disk and JetStream have exactly the named files. */
  assertFiles(): void {
    const named = [...namedFiles(this.tables)].sort();
    for (const { files, address } of this.liveNodes) {
      assert.deepEqual([...files.keys()].sort(), named, address);
    }
    if (!this.isCluster) return;
    assert.deepEqual(
      [...this.stream.keys()].sort(),
      named.map((it) => parseFileName(it)!.id).sort(),
    );
  }
}

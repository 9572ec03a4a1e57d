// Restores a table from its strings as a load: it claims the table, writes a file for each version, and
// commits all of them in one step.
import { runPaced } from "../../runtime/pacing.ts";
import { fileBytesOf, type FileDescription } from "../../tables/file_format.ts";
import { fileIdOf, manifestBytes } from "../../tables/manifest.ts";
import { FILES_FORMAT } from "../../tables/stored_json.ts";
import { randomId } from "../../tables/table_keys.ts";
import { textOf, type Words } from "./log_reader.ts";
import type { CopiedTable } from "./table_spool.ts";

const RENEWAL_MS = 2000;
const SLICE_MS = 10;

/** A connection that has selected the table's database. */
export interface RestoreLink {
  /** Throws a `TableError` for an error reply. */
  ask(command: Words): Promise<unknown>;
  /** Lets other work run. It may throw to end the restore. */
  pause(percent: number): Promise<void>;
}

export class TableRestore {
  readonly #id: string = randomId();
  #percent: number = 0;
  #renewedAtMs: number = performance.now();

  constructor(readonly link: RestoreLink, readonly name: string, readonly table: CopiedTable) {}

  /** Returns the number of damaged pages. If it throws, the server's table is unchanged. */
  async run(): Promise<number> {
    await this.#step("BEGIN");
    try {
      await this.#load();
    } catch (error) {
      // If the server does not answer, the claim expires.
      await this.#step("ABORT").catch(() => {});
      throw error;
    }
    return this.table.versions.reduce((sum, { damagedCount }) => sum + damagedCount, 0);
  }

  async #load(): Promise<void> {
    const { manifest, versions: copied } = this.table;
    const pace = { sliceMs: SLICE_MS, pause: () => this.#pause() };
    const descriptions: FileDescription[] = [];
    for (const version of copied) descriptions.push((await runPaced(version.describe(), pace))!);
    const versions = copied.map(({ version: { number, state, loadedAtMs, pageCount } }, index) => ({
      number,
      id: fileIdOf(this.#id, index),
      state,
      loadedAtMs,
      rowCount: descriptions[index].rowCount,
      pageCount,
      bytes: fileBytesOf(descriptions[index]),
    }));
    await this.#create(versions.map(({ bytes }) => `${bytes}`));
    const allBytes = versions.reduce((sum, { bytes }) => sum + bytes, 0);
    let doneBytes = 0;
    for (const [index, version] of copied.entries()) {
      for (const { offset, bytes } of version.chunksOf(descriptions[index])) {
        await this.#step("WRITE", `${index}`, `${offset}`, bytes);
        doneBytes += bytes.length;
        this.#percent = Math.floor(100 * doneBytes / allBytes);
        await this.#pause();
      }
    }
    await this.#step(
      "RESTORE",
      manifestBytes({ ...manifest, format: FILES_FORMAT, versions, claim: null }),
    );
  }

  /** The server may first drop old versions, one in each call. */
  async #create(lengths: readonly string[]): Promise<void> {
    const reply = await this.#step("CREATE", ...lengths);
    if (Array.isArray(reply) && textOf(reply[0]) === "DROPPED") await this.#create(lengths);
  }

  async #pause(): Promise<void> {
    await this.link.pause(this.#percent);
    if (performance.now() - this.#renewedAtMs < RENEWAL_MS) return;
    this.#renewedAtMs = performance.now();
    await this.#step(
      "RENEW",
      `${this.#percent}`,
      this.#percent === 0 ? "checking" : "writing",
      "0",
    );
  }

  #step(step: string, ...args: Words): Promise<unknown> {
    return this.link.ask(["TABLE.LOAD", step, this.name, this.#id, ...args]);
  }
}

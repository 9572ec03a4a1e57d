// A server with the table `users`, whose rewrites start only when a test lets time pass.
import assert from "node:assert/strict";
import fs from "node:fs";
import type { TableInfo } from "../../../src/cli/tables/table_client.ts";
import { ids } from "../data/parquet_files.ts";
import { loadColumns } from "../data/versioned_tables.ts";
import { until } from "../polling.ts";
import { DataDirectory } from "./data_directory.ts";
import { ask } from "./node_group.ts";
import { type RunningServer, startServer } from "./server.ts";
import { ServerClock } from "./server_clock.ts";

export const ROWS = 2000;
export const ERASED_KEY = "mayfly-table:users:erased:{users}";
/** It is shorter than a load's claim. */
const STEP_MS = 21_000;

export function mailOf(id: number | bigint, night: number): string {
  return `<${id}@night${night}.example.org>`;
}

export class ErasureServer {
  readonly folder: DataDirectory = new DataDirectory();
  readonly data: DataDirectory = new DataDirectory();
  readonly clock: ServerClock = new ServerClock();
  server!: RunningServer;
  readonly #holdPath: string = `${this.folder.path}/hold`;

  static async start(...flags: string[]): Promise<ErasureServer> {
    const test = new ErasureServer();
    await test.restart(...flags);
    return test;
  }

  /** Kills any running server. */
  async restart(...flags: string[]): Promise<void> {
    await this.server?.kill();
    const preload = new URL("../faults/held_rename.ts", import.meta.url);
    preload.searchParams.set("path", this.#holdPath);
    const persistence = flags.includes("--persistence") ? [] : this.data.flags("always");
    this.server = await startServer({
      workers: 2,
      clock: this.clock,
      flags: [...persistence, ...flags],
      preloads: [preload.href],
    });
  }

  /** Each even ID's `spend` is null, and each third's `note`. */
  load(night: number, ...flags: string[]): Promise<string> {
    const id = ids(0, ROWS);
    return loadColumns(0, this.server, this.folder, {
      id,
      mail: id.map((each) => mailOf(each, night)),
      spend: id.map((each) => each % 2n === 0n ? null : 1.5),
      note: id.map((each) => each % 3n === 0n ? null : "x"),
    }, ...flags);
  }

  erase(...erased: (number | string)[]): Promise<unknown> {
    return ask(this.server, "TABLE.ERASE", "users", "IDS", ...erased.map(String));
  }

  async info(database: number = 0): Promise<TableInfo> {
    return await (await fetch(this.#urlOf(`/v1/tables/users?db=${database}`))).json();
  }

  /** Returns the IDs that a version of `load()` lacks, and checks all its other rows. */
  async missingIn(version: number, database: number = 0): Promise<number[]> {
    const all = ids(0, ROWS).map(Number);
    const response = await fetch(this.#urlOf(`/v1/tables/users/rows?db=${database}`), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ ids: all, version }),
    });
    const body = await response.json();
    assert.equal(response.status, 200, JSON.stringify(body));
    for (const id of all.filter((each) => body.rows[each] !== null)) {
      const spend = id % 2 === 0 ? null : 1.5;
      const note = id % 3 === 0 ? null : "x";
      assert.deepEqual(body.rows[id], { mail: mailOf(id, version), spend, note });
    }
    return all.filter((id) => body.rows[id] === null);
  }

  /** Returns a metric of the table, by its name without `mayfly_table_`. */
  async metric(name: string): Promise<number> {
    const text = await (await fetch(this.#urlOf("/metrics"))).text();
    return Number(new RegExp(`^mayfly_table_${name}{table="users".*} (.*)$`, "m").exec(text)?.[1]);
  }

  /** Returns the names of the data directory's files that have this text. */
  filesWith(text: string): string[] {
    return fs.readdirSync(this.data.path).filter((name) => {
      try {
        return fs.readFileSync(`${this.data.path}/${name}`).includes(text);
      } catch {
        // The server has just deleted it.
        return false;
      }
    });
  }

  /** Lets time pass until `holds` returns true. */
  async advanceUntil(what: string, holds: () => unknown): Promise<void> {
    await until(what, async () => {
      if (await holds()) return true;
      this.clock.advance(STEP_MS);
      return false;
    });
  }

  async untilRewritten(database: number = 0): Promise<void> {
    const isDone = async (): Promise<boolean> =>
      (await this.info(database)).versions.every((it) => it.rewrite_pending === 0);
    await this.advanceUntil("all files are rewritten", isDone);
  }

  /** Lets the next rewrite write its copy, and holds it before the swap until the result is disposed. */
  async holdRewrite(): Promise<Disposable> {
    const held = `${this.#holdPath}.held`;
    fs.writeFileSync(this.#holdPath, "");
    await this.advanceUntil("a rewrite has written its copy", () => fs.existsSync(held));
    return { [Symbol.dispose]: () => fs.rmSync(held) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _folder = this.folder;
    using _data = this.data;
    using _clock = this.clock;
    await this.server[Symbol.asyncDispose]();
  }

  #urlOf(path: string): string {
    return `http://127.0.0.1:${this.server.httpPort}${path}`;
  }
}

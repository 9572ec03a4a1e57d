// suite: long
// Seeded sequences of loads, updates, erasures, switches, rollbacks, drops and crashes, against maps.
import assert from "node:assert/strict";
import { ids, writeParquet } from "../../support/data/parquet_files.ts";
import { type Row, type Rows, TableModel } from "../../support/data/table_model.ts";
import { BY_ID, statesOf, table, untilWriting } from "../../support/data/versioned_tables.ts";
import { SEED } from "../../support/seed.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { ask } from "../../support/servers/node_group.ts";
import { type RunningServer, startServer } from "../../support/servers/server.ts";
import { ServerClock } from "../../support/servers/server_clock.ts";
import { type Random, randomFrom } from "../../support/store/store_access.ts";

const ROUNDS = Number(Deno.env.get("MAYFLY_MODEL_ROUNDS") ?? 1);
const ALL_IDS = ids(0, 600).map(String);
const KEEP = 3;
const TEXT = { type: "BYTE_ARRAY", converted_type: "UTF8" } as const;
/** Few values make unchanged rows likely. */
const COLUMNS = {
  count: { element: { type: "INT64" }, values: [0n, -7n] },
  name: { element: TEXT, values: ["", "Łódź", "x".repeat(700)] },
  score: { element: { type: "FLOAT" }, values: [0.5, -2] },
  flag: { element: { type: "BOOLEAN" }, values: [true, false] },
  note: { element: TEXT, values: ["a", "bcd"] },
  ratio: { element: { type: "DOUBLE" }, values: [0, 0.25] },
} as const;
type Name = keyof typeof COLUMNS;

/** The rows of the first have one length. */
const SHAPES: Record<string, { hasTextKey: boolean; names: Name[] }> = {
  "numbers": { hasTextKey: false, names: ["count", "score", "flag", "ratio"] },
  "mixed types": { hasTextKey: false, names: Object.keys(COLUMNS) as Name[] },
  "string keys": { hasTextKey: true, names: Object.keys(COLUMNS) as Name[] },
};

class Run implements AsyncDisposable {
  readonly #folder = new DataDirectory();
  readonly #data = new DataDirectory();
  readonly #clock = new ServerClock();
  /** The tools whose server was killed. */
  readonly #orphans: Promise<string>[] = [];
  #server!: RunningServer;
  #model = new TableModel(KEEP);

  constructor(readonly shape: typeof SHAPES[string], readonly random: Random) {}

  async start(): Promise<void> {
    const flags = this.#data.flags("interval");
    this.#server = await startServer({ flags, workers: 2, clock: this.#clock });
  }

  /** Each round has every kind of step, in a random order. */
  async round(): Promise<void> {
    const steps = [
      ...Array(16).fill(this.#update),
      ...Array(3).fill([this.#load, this.#erase, this.#switch, this.#rollBack]).flat(),
      ...[this.#dropVersion, this.#dropTable, this.#compact, this.#crash],
    ];
    for (const step of this.#shuffled(steps)) {
      if (this.#model.versions.length === 0) await this.#load();
      await step.call(this);
      await this.#compare(step.name);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server[Symbol.asyncDispose]();
    for (const it of [this.#folder, this.#data, this.#clock]) it[Symbol.dispose]();
    await Promise.all(this.#orphans);
  }

  async #load(): Promise<void> {
    const { names } = this.shape;
    const rows = this.#rowsOf(this.#someIds(80), names);
    const isStaged = this.#model.served !== undefined && this.random.below(4) === 0;
    const flags = [...BY_ID, "--force", ...isStaged ? ["--no-switch"] : []];
    await this.#tool(0, "load", this.#write(rows, names), ...flags);
    this.#model.add(rows, isStaged);
  }

  async #update(): Promise<void> {
    const { shape, random } = this;
    const names = this.#shuffled(shape.names).slice(0, 1 + random.below(2 * shape.names.length));
    const changes = this.#rowsOf(this.#someIds([0, 1, 10, 90][random.below(4)]), names);
    const gone = this.#someIds([0, 5, 30][random.below(3)]).filter((id) => !changes.has(id));
    const isStaged = random.below(6) === 0;
    const args = [
      ...[this.#write(changes, names), "--force", ...isStaged ? ["--no-switch"] : []],
      ...["--delete", this.#write(this.#rowsOf(gone, []), [])],
    ];
    const [staged] = this.#model.inState("staged");
    if (staged !== undefined) {
      assert.match(await this.#tool(1, "update", ...args), /is staged/);
      await this.#tool(0, "switch");
      this.#model.serve(staged);
    }
    const served = this.#model.served!;
    const rows = new Map(served.rows);
    const nulls = Object.fromEntries(shape.names.map((name) => [name, null]));
    const counts = { added: 0, changed: 0, unchanged: 0 };
    for (const [id, change] of changes) {
      const old = rows.get(id);
      const isSame = names.every((name) => change[name] === old?.[name]);
      counts[old === undefined ? "added" : isSame ? "unchanged" : "changed"]++;
      rows.set(id, { ...nulls, ...old, ...change });
    }
    const deleted = gone.filter((id) => rows.delete(id)).length;
    const summary = (await this.#tool(0, "update", ...args)).trim().split("\n").at(-1)!;
    assert.deepEqual(
      summary.match(/\d+/g)!.map(Number),
      [...Object.values(counts), deleted, gone.length - deleted],
    );
    this.#model.add(rows, isStaged, served.origin);
  }

  async #erase(): Promise<void> {
    const erased = [...new Set(["0", ...this.#someIds(5)])];
    const reply = await ask(this.#server, "TABLE.ERASE", "users", "IDS", ...erased);
    assert.equal(reply, this.#model.erase(erased));
  }

  async #switch(): Promise<void> {
    const [version] = this.#shuffled(this.#model.versions);
    await this.#tool(0, "switch", "--version", `${version.number}`);
    this.#model.serve(version);
  }

  async #rollBack(): Promise<void> {
    const previous = this.#model.inState("previous").at(-1);
    await this.#tool(previous === undefined ? 1 : 0, "rollback");
    if (previous !== undefined) this.#model.serve(previous);
  }

  async #dropVersion(): Promise<void> {
    const [version] = this.#shuffled(this.#model.versions);
    const isServed = version.state === "served";
    await this.#tool(isServed ? 1 : 0, "drop", "--version", `${version.number}`);
    if (!isServed) this.#model.remove([version]);
  }

  async #dropTable(): Promise<void> {
    await this.#tool(0, "drop");
    this.#model = new TableModel(KEEP);
  }

  async #compact(): Promise<void> {
    assert.equal(await ask(this.#server, "COMPACT"), "+OK");
  }

  /** Kills the server, if possible while an update writes. */
  async #crash(): Promise<void> {
    if (this.#model.inState("staged").length === 0) {
      const { names } = this.shape;
      const path = this.#write(this.#rowsOf(ALL_IDS, names), names);
      this.#orphans.push(this.#tool(1, "update", path, "--force", "--rate", "50"));
      await untilWriting(this.#server);
    }
    await this.#server.kill();
    this.#clock.advance(60_000);
    await this.start();
  }

  async #compare(step: string): Promise<void> {
    const { versions } = this.#model;
    const states = versions.map(({ number, state }) => `${number} ${state}`);
    assert.deepEqual(await statesOf(this.#server), states, step);
    for (const { number, rows } of versions) {
      const get = ["TABLE.GET", "users", "VERSION", `${number}`, "IDS", ...ALL_IDS];
      const expected = ALL_IDS.map((id) => rows.has(id) ? this.#replyOf(rows.get(id)!) : null);
      assert.deepEqual(await ask(this.#server, ...get), expected, `${step}: version ${number}`);
    }
    const info = `${await ask(this.#server, "TABLE.INFO", "users")}`;
    assert.deepEqual(
      Array.from(info.matchAll(/,(?:rows|nulls),(\d+)/g), ([, count]) => Number(count)),
      versions.flatMap(({ rows }) => [
        ...[rows.size, 0],
        ...this.shape.names.map((name) =>
          [...rows.values()].filter((it) => it[name] === null).length
        ),
      ]),
      step,
    );
  }

  #replyOf(row: Row): unknown[] {
    return this.shape.names.flatMap((name) => {
      const value = row[name];
      if (typeof value === "number") return [name, `${value}`];
      return [name, value === null || typeof value === "string" ? value : Number(value)];
    });
  }

  #tool(expected: number, tool: string, ...args: string[]): Promise<string> {
    return table(expected, this.#server, tool, "users", ...args);
  }

  #someIds(percent: number): string[] {
    return this.#shuffled(ALL_IDS).slice(0, ALL_IDS.length * percent / 100);
  }

  /** Half of the columns have no nulls. */
  #rowsOf(keys: readonly string[], names: readonly Name[]): Rows {
    const { below } = this.random;
    const choices = names.map((name) => [...COLUMNS[name].values, ...below(2) ? [null] : []]);
    const newRow = (): Row =>
      Object.fromEntries(names.map((name, i) => [name, choices[i][below(choices[i].length)]]));
    return new Map(keys.map((id) => [id, newRow()]));
  }

  #write(rows: Rows, names: readonly Name[]): string {
    const { hasTextKey } = this.shape;
    const columns = names.map((name) => [name, Array.from(rows.values(), (row) => row[name])]);
    const id = Array.from(rows.keys(), (key) => hasTextKey ? key : BigInt(key));
    const fields = [
      { name: "id", ...hasTextKey ? TEXT : COLUMNS.count.element },
      ...names.map((name) => ({ name, ...COLUMNS[name].element })),
    ];
    const schema = [
      { name: "root", num_children: fields.length },
      ...fields.map((field) => ({ ...field, repetition_type: "OPTIONAL" as const })),
    ];
    const file = { id, ...Object.fromEntries(columns) };
    return writeParquet(this.#folder, `${crypto.randomUUID()}.parquet`, file, { schema });
  }

  #shuffled<Item>(items: readonly Item[]): Item[] {
    const ranked = items.map((item) => ({ item, rank: this.random.below(2 ** 30) }));
    return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
  }
}

for (const [index, [name, shape]] of Object.entries(SHAPES).entries()) {
  Deno.test(`a table of ${name} equals its model after each step`, async () => {
    await using run = new Run(shape, randomFrom(SEED + index));
    await run.start();
    for (let round = 0; round < ROUNDS; round++) await run.round();
  });
}

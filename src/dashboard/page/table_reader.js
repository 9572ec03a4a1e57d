// Keeps the names and the descriptions of one database's tables up to date.
import { ReadSchedule } from "./read_schedule.js";
import { isDenied } from "./user_access.js";

/** TABLE.LIST scans all keys. */
const LIST_PAUSE_MS_MIN = 5000;
const INFO_PAUSE_MS_MIN = 900;

export class TableReader {
  /** `{name, info, error, readAtMs}` by name. Either `info` or `error` is null. */
  tables = new Map();
  /** Whether the first attempt to read the tables has ended. */
  hasRead = false;
  /** Why the tables could not be listed, or null. */
  listError = null;
  #client;
  #names = [];
  #listing = new ReadSchedule(LIST_PAUSE_MS_MIN);
  #describing = new ReadSchedule(INFO_PAUSE_MS_MIN);
  #isReading = false;

  /** Takes a `CommandClient` with the database selected. */
  constructor(client) {
    this.#client = client;
  }

  /** Makes the next `update()` read everything. */
  invalidate() {
    this.#listing.hurry();
    this.#describing.hurry();
  }

  /** Reads what is due. */
  async update() {
    if (this.#isReading) return;
    this.#isReading = true;
    await this.#listing.run(() => this.#list());
    await this.#describing.run(() => this.#describeAll());
    this.#isReading = false;
    this.hasRead = true;
  }

  /** Makes `update()` read a table that may not be listed. It is left out if it does not exist. */
  expect(name) {
    this.#names = [...new Set([...this.#names, name])].sort();
  }

  /** Whether a table is listed or expected, even if it has not been read yet. */
  isExpected(name) {
    return this.#names.includes(name);
  }

  /** Adds a table for a user who may not list them. Returns why it cannot be opened, or null. */
  async add(name) {
    const [table] = await this.#describe([name]);
    if (isMissing(table.error)) return missingText(name);
    if (table.info === null && !isDenied(table.error)) return table.error;
    this.expect(name);
    this.tables.set(name, table);
    return null;
  }

  async #list() {
    const [{ result, error = null }] = await this.#run([["TABLE.LIST"]]);
    this.listError = error;
    if (error !== null || String(result) === String(this.#names)) return;
    this.#names = result;
    this.#describing.hurry();
  }

  async #describeAll() {
    const tables = await this.#describe(this.#names);
    const dropped = tables.filter(({ error }) => isMissing(error)).map(({ name }) => name);
    for (const table of tables) this.tables.set(table.name, table);
    // A name may have been added meanwhile.
    this.#names = this.#names.filter((name) => !dropped.includes(name));
    const read = this.#names.filter((name) => this.tables.has(name));
    this.tables = new Map(read.map((name) => [name, this.tables.get(name)]));
  }

  async #describe(names) {
    if (names.length === 0) return [];
    const replies = await this.#run(names.map((name) => ["TABLE.INFO", name]));
    const readAtMs = performance.now();
    return replies.map(({ result = null, error = null }, i) => (
      { name: names[i], info: result, error, readAtMs }
    ));
  }

  /** A request's failure becomes the error of each of its commands. */
  #run(commands) {
    return this.#client.commands(commands)
      .catch(({ message }) => commands.map(() => ({ error: message })));
  }
}

export function missingText(name) {
  return `The table ${name} does not exist.`;
}

/** Whether an error says that the table does not exist. */
export function isMissing(error) {
  return error?.startsWith("ERR no such table") ?? false;
}

// Keeps the names and the descriptions of one database's tables up to date.
//
// TABLE.LIST scans all keys and TABLE.INFO checks all versions, so each is repeated the less often, the
// longer it takes. A denied command is not repeated, because the server logs each attempt.
import { isDenied } from "./table_status.js";

const LIST_PAUSE_MS_MIN = 5000;
const INFO_PAUSE_MS_MIN = 900;
/** A pause lasts this many times as long as the command. */
const PAUSE_FACTOR = 20;

class Schedule {
  #pauseMsMin;
  #dueAtMs = 0;
  #lastMs = 0;

  constructor(pauseMsMin) {
    this.#pauseMsMin = pauseMsMin;
  }

  hurry() {
    this.#dueAtMs = 0;
  }

  /** Awaits `read()` if it is due. */
  async run(read) {
    const startedAtMs = performance.now();
    if (startedAtMs < this.#dueAtMs) return;
    this.#dueAtMs = Infinity;
    await read();
    const tookMs = performance.now() - startedAtMs;
    // One slow reply may be the network's fault.
    const pauseMs = Math.max(this.#pauseMsMin, PAUSE_FACTOR * Math.min(tookMs, this.#lastMs));
    this.#dueAtMs = Math.min(this.#dueAtMs, performance.now() + pauseMs);
    this.#lastMs = tookMs;
  }
}

export class TableReader {
  /** `{name, info, error, readAtMs}` by name. Either `info` or `error` is null. */
  tables = new Map();
  /** Whether the first attempt to read the tables has ended. */
  hasRead = false;
  /** Why the tables could not be listed, or null. */
  listError = null;
  #client;
  #names = [];
  #listing = new Schedule(LIST_PAUSE_MS_MIN);
  #describing = new Schedule(INFO_PAUSE_MS_MIN);
  #retriesDenied = false;
  #isReading = false;

  /** Takes a `CommandClient` with the database selected. */
  constructor(client) {
    this.#client = client;
  }

  /** Makes the next `update()` read everything, also what has been denied. */
  invalidate() {
    this.#listing.hurry();
    this.#describing.hurry();
    this.#retriesDenied = true;
  }

  /** Reads what is due. */
  async update() {
    if (this.#isReading) return;
    this.#isReading = true;
    const retriesDenied = this.#retriesDenied;
    this.#retriesDenied = false;
    if (retriesDenied || !isDenied(this.listError)) await this.#listing.run(() => this.#list());
    await this.#describing.run(() => this.#describeAll(retriesDenied));
    this.#isReading = false;
    this.hasRead = true;
  }

  /** Adds a table for a user who may not list them. Returns why it cannot be opened, or null. */
  async add(name) {
    const [table] = await this.#describe([name]);
    if (table.info === null && !isDenied(table.error)) return table.error;
    this.#names = [...new Set([...this.#names, name])].sort();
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

  async #describeAll(retriesDenied) {
    const names = this.#names
      .filter((name) => retriesDenied || !isDenied(this.tables.get(name)?.error));
    for (const table of await this.#describe(names)) {
      // The table may have been dropped.
      const hasVanished = table.info === null && Boolean(this.tables.get(table.name)?.info);
      if (hasVanished) this.#listing.hurry();
      this.tables.set(table.name, table);
    }
    this.tables = new Map(this.#names.map((name) => [name, this.tables.get(name)]));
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

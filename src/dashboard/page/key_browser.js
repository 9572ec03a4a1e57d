// The Keys page: a search form, and its keys as a list or a tree. The selected key opens in the
// panel.
import { offerDatabases } from "./command_client.js";
import { KeyList } from "./key_list.js";
import { KeyPanel } from "./key_panel.js";
import { KeyTree } from "./key_tree.js";
import { TABLE_PREFIX } from "./table_status.js";

const TABLES_HINT = " Tables are on the Tables page.";

export class KeyBrowser {
  #root;
  #api;
  #panel;
  #list;
  #tree;
  /** The list or the tree. */
  #view;
  #place;
  #query = null;
  /** Where the search goes on: undefined at its start, and null after its end. */
  #position;
  /** Numbers the searches, so that the reply to an earlier one is ignored. */
  #searchNumber = 0;
  /** Whether the search has left out keys of tables. */
  #hasSkippedTables = false;
  #isScanning = false;
  #isChecking = false;

  constructor(root, api, { isClusterNode }) {
    this.#root = root;
    this.#api = api;
    this.#place = isClusterNode ? " on this node" : "";
    this.#panel = new KeyPanel(this.#part("panel"), api, {
      onChanged: (facts) => this.#list.update(facts),
      onRemoved: (key) => this.#drop(key),
      onGone: (key) => this.#forget([key]),
    });
    const onSelected = (key) => this.#panel.select(key);
    this.#list = new KeyList(this.#part("table"), onSelected);
    this.#tree = new KeyTree(this.#part("tree"), {
      onSelected,
      onNarrowed: (pattern) => {
        this.#part("text").value = pattern;
        this.#part("text").focus();
        this.#find();
      },
    });
    this.#view = this.#list;
    this.#part("form").addEventListener("submit", (event) => {
      event.preventDefault();
      this.#find();
    });
    const database = this.#part("database");
    offerDatabases(database);
    database.addEventListener("change", () => {
      if (!this.#panel.mayDiscard()) {
        database.value = String(this.#api.database);
        return;
      }
      this.#api.database = Number(database.value);
      this.#panel.close();
      this.#find();
    });
    for (const name of ["type", "view"]) {
      this.#part(name).addEventListener("change", () => this.#find());
    }
    this.#part("more").addEventListener("click", () => this.#findMore());
  }

  get hasEdit() {
    return this.#panel.hasEdit;
  }

  mayDiscard() {
    return this.#panel.mayDiscard();
  }

  /** Reads the keys whenever the page comes into view, because the user may have changed them. */
  activate() {
    if (this.#query === null) this.#find();
    else this.refresh();
  }

  /** Repeats the search until it has as many keys as before, and reads the open key again. */
  refresh() {
    if (this.#query === null) return;
    this.#search(this.#view.size);
    this.#panel.refresh();
  }

  tick() {
    this.#panel.tick();
    this.#list.showTtls();
    this.#checkShownKeys();
  }

  #part(name) {
    return this.#root.querySelector(`#key-${name}`);
  }

  #find() {
    const isTree = this.#part("view").querySelector(":checked").value === "tree";
    this.#view = isTree ? this.#tree : this.#list;
    this.#query = [this.#part("text").value, this.#part("type").value];
    this.#search(0);
  }

  #search(countMin) {
    this.#position = undefined;
    this.#hasSkippedTables = false;
    this.#list.clear();
    this.#tree.clear();
    this.#findMore(countMin);
  }

  async #findMore(countMin = 0) {
    const number = ++this.#searchNumber;
    const isCurrent = () => number === this.#searchNumber;
    const isFirst = this.#position === undefined;
    const view = this.#view;
    const more = this.#part("more");
    const status = this.#part("status");
    more.hidden = true;
    this.#isScanning = true;
    status.textContent = "Scanning…";
    try {
      await this.#scan(view, countMin, isCurrent);
      if (!isCurrent()) return;
      view.show(this.#position === null);
      more.hidden = this.#position === null || view.isFull;
      status.textContent = this.#statusText();
      if (!isFirst) (more.hidden ? view.element : more).focus();
    } catch (error) {
      if (!isCurrent()) return;
      view.show(false);
      status.textContent = error.message;
      more.hidden = !this.#position;
    }
    this.#isScanning = false;
  }

  #statusText() {
    const text = this.#view.statusText(this.#place);
    return this.#hasSkippedTables ? text.replace(/\.?$/, ".") + TABLES_HINT : text;
  }

  /** Adds the next keys to the view. The tree needs only their names. */
  async #scan(view, countMin, isCurrent) {
    const wantedSize = Math.max(countMin, view.size + view.scanLimits.found);
    const wantsTables = this.#query[0].trim().startsWith(TABLE_PREFIX);
    const isListed = (key) =>
      wantsTables || typeof key !== "string" || !key.startsWith(TABLE_PREFIX);
    const pages = this.#api.scan(...this.#query, this.#position, view.scanLimits.visited);
    for await (const { keys, next } of pages) {
      const listed = keys.filter(isListed);
      const found = view === this.#list ? await this.#api.describe(listed) : listed;
      if (!isCurrent()) return;
      this.#hasSkippedTables ||= listed.length < keys.length;
      view.add(found);
      this.#position = next;
      if (view.size >= wantedSize || view.isFull) return;
    }
  }

  /** Updates the TTLs of the keys on the screen, and removes those that no longer exist. */
  async #checkShownKeys() {
    const keys = this.#view.shownKeys();
    if (this.#isScanning || this.#isChecking || keys.length === 0) return;
    const number = this.#searchNumber;
    this.#isChecking = true;
    // The banner reports a server that cannot be reached.
    const expiries = await this.#api.expiries(keys).catch(() => null);
    this.#isChecking = false;
    if (expiries === null || number !== this.#searchNumber) return;
    keys.forEach((key, i) => {
      if (expiries[i] !== null) this.#list.update({ key, expiresAtMs: expiries[i].expiresAtMs });
    });
    this.#forget(keys.filter((_, i) => expiries[i]?.exists === false));
  }

  /** Removes keys that have expired, or that another client has deleted. */
  #forget(keys) {
    const { size } = this.#view;
    for (const key of keys) this.#view.remove(key);
    if (this.#view.size < size && !this.#isScanning) {
      this.#part("status").textContent = this.#statusText();
    }
  }

  #drop(key) {
    const neighbour = this.#view.remove(key);
    const rest = this.#view === this.#tree ? ` ${this.#tree.statusText(this.#place)}` : "";
    this.#part("status").textContent = `Deleted.${rest}`;
    (neighbour ?? this.#part("text")).focus();
  }
}

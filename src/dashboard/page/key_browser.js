// The Keys page: a search form, and its keys as a list or a tree. The selected key opens in the
// panel.
import { KeyList } from "./key_list.js";
import { KeyPanel } from "./key_panel.js";
import { KeyTree } from "./key_tree.js";

const DATABASE_COUNT = 16;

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

  constructor(root, api, { isClusterNode }) {
    this.#root = root;
    this.#api = api;
    this.#place = isClusterNode ? " on this node" : "";
    this.#panel = new KeyPanel(this.#part("panel"), api, {
      onChanged: (facts) => this.#list.update(facts),
      onRemoved: (key) => this.#drop(key),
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
    for (let i = 0; i < DATABASE_COUNT; i++) database.add(new Option(`db ${i}`, i));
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

  /** Lists the first keys when the page is first opened. */
  activate() {
    if (this.#query === null) this.#find();
  }

  /** Reads the keys again, after the server has been unavailable. */
  refresh() {
    if (this.#query === null) return;
    this.#find();
    this.#panel.refresh();
  }

  #part(name) {
    return this.#root.querySelector(`#key-${name}`);
  }

  #find() {
    const isTree = this.#part("view").querySelector(":checked").value === "tree";
    this.#view = isTree ? this.#tree : this.#list;
    this.#query = [this.#part("text").value, this.#part("type").value];
    this.#position = undefined;
    this.#list.clear();
    this.#tree.clear();
    return this.#findMore();
  }

  async #findMore() {
    const number = ++this.#searchNumber;
    const isCurrent = () => number === this.#searchNumber;
    const isFirst = this.#position === undefined;
    const view = this.#view;
    const more = this.#part("more");
    const status = this.#part("status");
    more.hidden = true;
    status.textContent = "Scanning…";
    try {
      await this.#scan(view, isCurrent);
      if (!isCurrent()) return;
      view.show(this.#position === null);
      more.hidden = this.#position === null || view.isFull;
      status.textContent = view.statusText(this.#place);
      if (!isFirst) (more.hidden ? view.element : more).focus();
    } catch (error) {
      if (!isCurrent()) return;
      view.show(false);
      status.textContent = error.message;
      more.hidden = !this.#position;
    }
  }

  /** Adds the next keys to the view. The tree needs only their names. */
  async #scan(view, isCurrent) {
    const wantedSize = view.size + view.scanLimits.found;
    const pages = this.#api.scan(...this.#query, this.#position, view.scanLimits.visited);
    for await (const { keys, next } of pages) {
      const found = view === this.#list ? await this.#api.describe(keys) : keys;
      if (!isCurrent()) return;
      view.add(found);
      this.#position = next;
      if (view.size >= wantedSize || view.isFull) return;
    }
  }

  #drop(key) {
    const neighbour = this.#view.remove(key);
    const rest = this.#view === this.#tree ? ` ${this.#tree.statusText(this.#place)}` : "";
    this.#part("status").textContent = `Deleted.${rest}`;
    (neighbour ?? this.#part("text")).focus();
  }
}

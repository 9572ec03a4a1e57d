// The Keys page: a search form and a sortable table. The selected key opens in the panel.
import { element, setText } from "./dom.js";
import { JSON_TYPE } from "./key_api.js";
import { KeyPanel } from "./key_panel.js";
import { bytesText, ttlText, wholeText } from "./number_texts.js";
import { keyText } from "./value_texts.js";

const DATABASE_COUNT = 16;
const TICK_MS = 1000;
/** Orders `user:2` before `user:10`. */
const collator = new Intl.Collator("en", { numeric: true });

/** The sort orders, by the `data-sort` attribute of a column header. */
const COMPARATORS = {
  name: (a, b) => collator.compare(a.name, b.name),
  type: (a, b) => collator.compare(typeText(a.type), typeText(b.type)),
  ttl: (a, b) => Number(a.expiresAtMs > b.expiresAtMs) - Number(a.expiresAtMs < b.expiresAtMs),
  size: (a, b) => a.memoryBytes - b.memoryBytes,
};

export class KeyBrowser {
  #root;
  #api;
  #panel;
  #query = null;
  #cursor = "0";
  /**
   * The listed keys, by their JSON. Each has the fields from `KeyApi.describe()`, a `name` and a
   * `row`.
   */
  #entries = new Map();
  #sort = { column: "name", direction: 1 };
  /** Numbers the searches, so that the reply to an earlier one is ignored. */
  #searchNumber = 0;

  constructor(root, api) {
    this.#root = root;
    this.#api = api;
    this.#panel = new KeyPanel(this.#part("panel"), api, {
      onChanged: (facts) => this.#update(facts),
      onRemoved: (key) => this.#drop(key),
    });
    this.#part("form").addEventListener("submit", (event) => {
      event.preventDefault();
      this.#find();
    });
    const database = this.#part("database");
    for (let i = 0; i < DATABASE_COUNT; i++) database.add(new Option(`db ${i}`, i));
    database.addEventListener("change", () => {
      this.#api.database = Number(database.value);
      this.#panel.close();
      this.#find();
    });
    this.#part("type").addEventListener("change", () => this.#find());
    this.#part("more").addEventListener("click", () => this.#findMore());
    for (const header of root.querySelectorAll("[data-sort]")) {
      header.firstElementChild.addEventListener("click", () => {
        const { column, direction } = this.#sort, chosen = header.dataset.sort;
        this.#sort = { column: chosen, direction: chosen === column ? -direction : 1 };
        this.#showRows();
      });
    }
    setInterval(() => this.#showTtls(), TICK_MS);
  }

  /** Lists the first keys when the page is first opened. */
  activate() {
    if (this.#query === null) this.#find();
  }

  #part(name) {
    return this.#root.querySelector(`#key-${name}`);
  }

  #find() {
    this.#query = [this.#part("text").value, this.#part("type").value];
    this.#cursor = "0";
    this.#entries.clear();
    this.#showRows();
    return this.#findMore();
  }

  async #findMore() {
    const number = ++this.#searchNumber, isFirst = this.#cursor === "0";
    const more = this.#part("more"), status = this.#part("status");
    more.hidden = true;
    status.textContent = "Scanning…";
    try {
      const { keys, cursor } = await this.#api.find(...this.#query, this.#cursor);
      const found = await this.#api.describe(keys);
      if (number !== this.#searchNumber) return;
      this.#cursor = cursor;
      for (const facts of found) this.#add(facts);
      this.#showRows();
      const { size } = this.#entries, count = `${wholeText(size)} ${size === 1 ? "key" : "keys"}`;
      more.hidden = cursor === "0";
      status.textContent = more.hidden ? count : `${count} so far`;
      if (!isFirst) (more.hidden ? this.#part("table") : more).focus();
    } catch (error) {
      if (number !== this.#searchNumber) return;
      status.textContent = error.message;
      more.hidden = isFirst;
    }
  }

  #add(facts) {
    const name = keyText(facts.key), button = element("button", { type: "button" }, name);
    const row = element(
      "tr",
      {},
      element("th", { scope: "row" }, button),
      element("td"),
      element("td", { className: "number" }),
      element("td", { className: "number" }),
    );
    row.addEventListener("click", () => {
      this.#part("list").querySelector("[aria-current]")?.removeAttribute("aria-current");
      row.ariaCurrent = "true";
      this.#panel.open(facts.key);
    });
    this.#entries.set(JSON.stringify(facts.key), { name, row });
    this.#update(facts);
  }

  #update({ key, type, expiresAtMs, memoryBytes }) {
    const entry = this.#entries.get(JSON.stringify(key));
    if (entry === undefined) return;
    Object.assign(entry, { type, expiresAtMs, memoryBytes });
    const { cells } = entry.row;
    setText(cells[1], typeText(type));
    setText(cells[2], ttlText(expiresAtMs));
    setText(cells[3], memoryBytes === null ? "–" : bytesText(memoryBytes));
  }

  #showRows() {
    const { column, direction } = this.#sort, rows = document.createDocumentFragment();
    const compare = (a, b) => direction * COMPARATORS[column](a, b) || COMPARATORS.name(a, b);
    for (const { row } of [...this.#entries.values()].sort(compare)) rows.append(row);
    this.#part("list").replaceChildren(rows);
    this.#part("table").hidden = this.#entries.size === 0;
    for (const header of this.#root.querySelectorAll("[data-sort]")) {
      const order = direction > 0 ? "ascending" : "descending";
      header.ariaSort = header.dataset.sort === column ? order : null;
    }
  }

  #showTtls() {
    if (this.#root.hidden) return;
    for (const { row, expiresAtMs } of this.#entries.values()) {
      setText(row.cells[2], ttlText(expiresAtMs));
    }
  }

  #drop(key) {
    const id = JSON.stringify(key), row = this.#entries.get(id)?.row;
    const neighbour = row?.nextElementSibling ?? row?.previousElementSibling;
    row?.remove();
    this.#entries.delete(id);
    this.#part("status").textContent = "Deleted.";
    (neighbour?.querySelector("button") ?? this.#part("text")).focus();
  }
}

function typeText(type) {
  return type === JSON_TYPE ? "JSON" : type ?? "–";
}

// The list view of the Keys page: a sortable table with each key's type, TTL and size.
import { element, isScrolledIntoView, setText } from "./dom.js";
import { JSON_TYPE } from "./key_api.js";
import { bytesText, keyCountText, ttlText } from "./number_texts.js";
import { collator } from "./prefix_tree.js";
import { SortHeaders } from "./sort_headers.js";
import { keyText } from "./value_texts.js";

/** The sort orders, by the `data-sort` attribute of a column header. */
const COMPARATORS = {
  name: (a, b) => collator.compare(a.name, b.name),
  type: (a, b) => collator.compare(typeText(a.type), typeText(b.type)),
  ttl: (a, b) => Number(a.expiresAtMs > b.expiresAtMs) - Number(a.expiresAtMs < b.expiresAtMs),
  size: (a, b) => a.memoryBytes - b.memoryBytes,
};

export class KeyList {
  /** A scan pauses when it has found or visited this many keys. */
  scanLimits = { found: 100, visited: 100_000 };
  isFull = false;
  element;
  #body;
  #onSelected;
  /**
   * The listed keys, by their JSON. Each has the fields from `KeyApi.describe()`, a `name` and a
   * `row`.
   */
  #entries = new Map();
  #sort;
  /** The JSON of the selected key. */
  #selectedId = null;
  #isComplete = false;

  /** `onSelected(key)` returns false if the key was not opened. */
  constructor(root, onSelected) {
    this.element = root;
    this.#body = root.querySelector("tbody");
    this.#onSelected = onSelected;
    this.#sort = new SortHeaders(root, "name", () => this.#showRows());
  }

  get size() {
    return this.#entries.size;
  }

  clear() {
    this.#entries.clear();
    this.show(false);
  }

  /** Takes the result of `KeyApi.describe()`. */
  add(described) {
    for (const facts of described) this.#addRow(facts);
  }

  /** Draws the keys. `isScanned` says whether the scan has reached its end. */
  show(isScanned) {
    this.#isComplete = isScanned;
    this.#showRows();
  }

  statusText(place) {
    return keyCountText(this.size) + place + (this.#isComplete ? "" : " so far");
  }

  /** Returns the keys that are on the screen. */
  shownKeys() {
    return [...this.#entries.values()].filter(({ row }) => isScrolledIntoView(row, this.element))
      .map(({ key }) => key);
  }

  /** Takes the `key`, and those of its facts that are known. */
  update(facts) {
    const entry = this.#entries.get(JSON.stringify(facts.key));
    if (entry === undefined) return;
    const { type, expiresAtMs, memoryBytes } = { ...entry, ...facts };
    Object.assign(entry, { type, expiresAtMs, memoryBytes });
    const { cells } = entry.row;
    setText(cells[1], typeText(type));
    setText(cells[2], ttlText(expiresAtMs));
    setText(cells[3], memoryBytes === null ? "–" : bytesText(memoryBytes));
  }

  /** Removes a deleted key. Returns the element that should get the focus, if any. */
  remove(key) {
    const id = JSON.stringify(key);
    const row = this.#entries.get(id)?.row;
    const neighbour = row?.nextElementSibling ?? row?.previousElementSibling;
    row?.remove();
    this.#entries.delete(id);
    return neighbour?.querySelector("button");
  }

  #addRow(facts) {
    const name = keyText(facts.key);
    const id = JSON.stringify(facts.key);
    const row = element(
      "tr",
      { ariaCurrent: id === this.#selectedId ? "true" : null },
      element("th", { scope: "row" }, element("button", { type: "button" }, name)),
      element("td"),
      element("td", { className: "number" }),
      element("td", { className: "number" }),
    );
    row.addEventListener("click", () => {
      if (!this.#onSelected(facts.key)) return;
      this.#body.querySelector("[aria-current]")?.removeAttribute("aria-current");
      row.ariaCurrent = "true";
      this.#selectedId = id;
    });
    this.#entries.set(id, { key: facts.key, name, row });
    this.update(facts);
  }

  #showRows() {
    const { column, direction } = this.#sort;
    const rows = document.createDocumentFragment();
    const compare = (a, b) => direction * COMPARATORS[column](a, b) || COMPARATORS.name(a, b);
    for (const { row } of [...this.#entries.values()].sort(compare)) rows.append(row);
    this.#body.replaceChildren(rows);
    this.element.hidden = this.size === 0;
  }

  showTtls() {
    for (const { row, expiresAtMs } of this.#entries.values()) {
      setText(row.cells[2], ttlText(expiresAtMs));
    }
  }
}

function typeText(type) {
  return type === JSON_TYPE ? "JSON" : type ?? "–";
}

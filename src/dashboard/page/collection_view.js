// Shows a collection as a paged table, and the consumer groups of a stream.
import { cellOf, formatsOf } from "./collection_cells.js";
import { COLLECTIONS, readGroups, readPage } from "./collection_pages.js";
import { DataTable } from "./data_table.js";
import { element, setText } from "./dom.js";
import { durationText, ttlText, wholeText } from "./number_texts.js";
import { keyText } from "./value_texts.js";

const GROUPS = {
  id: "groups",
  title: "Consumer groups",
  empty: "The stream has no consumer groups.",
  columns: [
    { label: "Group", mono: true, whole: true, text: ({ name }) => keyText(name) },
    { label: "Consumers", number: true, text: ({ consumers }) => wholeText(consumers) },
    { label: "Pending", number: true, text: ({ pending }) => wholeText(pending) },
    { label: "Lag", number: true, text: ({ lag }) => lag === null ? "–" : wholeText(lag) },
    { label: "Last delivered", mono: true, whole: true, text: (it) => it["last-delivered-id"] },
  ],
};

const CONSUMERS = {
  id: "consumers",
  title: "Consumers",
  empty: "",
  columns: [
    { label: "Consumer", mono: true, whole: true, text: ({ name }) => keyText(name) },
    { label: "Group", mono: true, whole: true, text: ({ group }) => keyText(group) },
    { label: "Pending", number: true, text: ({ pending }) => wholeText(pending) },
    { label: "Idle", number: true, text: ({ idle }) => durationText(idle / 1000) },
  ],
};

/**
 * The view of one collection. Each opened key gets its own instance, so a late reply cannot appear
 * under another key.
 */
export class CollectionView {
  root = element("div", { className: "collection" });
  #api;
  #facts;
  #onFormats;
  /** The cells of the current page. */
  #rows = [];
  #groups = element("div", { id: "key-groups", className: "stack" });
  #body = element("tbody");
  #range = element("span", { id: "key-range", className: "hint", role: "status" });
  #previous = element("button", { type: "button", disabled: true }, "Previous");
  #next = element("button", { type: "button", disabled: true }, "Next");
  #pager = element("div", { className: "row pager" }, this.#previous, this.#next, this.#range);
  /** For each page that is known to exist: where it starts, and the rows before it. */
  #pages = [{ position: undefined, offset: 0 }];
  #index = 0;

  /** Each page calls `onFormats(names)` with the formats of its values, and awaits `showAs()`. */
  constructor(api, type, onFormats) {
    this.#api = api;
    this.#onFormats = onFormats;
    const headers = COLLECTIONS[type].columns.map((label) =>
      element("th", { scope: "col" }, label)
    );
    const head = element("thead", {}, element("tr", {}, ...headers));
    this.root.append(
      element(
        "div",
        { id: "key-rows", className: "scroll", tabIndex: 0, role: "region", ariaLabel: "Elements" },
        element("table", { className: `rows-${type}` }, head, this.#body),
      ),
      this.#pager,
    );
    this.#previous.addEventListener("click", () => this.#showPage(this.#index - 1));
    this.#next.addEventListener("click", () => this.#showPage(this.#index + 1));
  }

  /** The first expiry time of the fields on the page, or Infinity. */
  get expiresAtMs() {
    return Math.min(...this.#rows.flat().filter((cell) => typeof cell === "number"));
  }

  /** Reads the current page. `facts` is what `KeyApi.read()` returned. */
  async load(facts) {
    this.#facts = facts;
    await this.#showPage(this.#index);
    if (this.#facts.type !== "stream") return;
    const groups = await readGroups(this.#api, this.#facts.key);
    const parent = this.#groups;
    parent.replaceChildren();
    new DataTable(parent, GROUPS).show(groups);
    const consumers = groups.flatMap(({ name, members }) =>
      members.map((member) => ({ ...member, group: name }))
    );
    if (consumers.length > 0) new DataTable(parent, CONSUMERS).show(consumers);
    this.root.append(parent);
  }

  /** Draws the page, with its binary values in this format. */
  showAs(format) {
    this.#body.replaceChildren(
      ...this.#rows.map((row) => element("tr", {}, ...row.map((cell) => cellOf(cell, format)))),
    );
  }

  showTtls() {
    this.#rows.forEach((row, i) => {
      const last = row.at(-1);
      if (typeof last === "number") setText(this.#body.rows[i].lastChild, ttlText(last));
    });
  }

  async #showPage(index) {
    const { position, offset } = this.#pages[index];
    try {
      const { rows, next } = await readPage(this.#api, this.#facts, position);
      if (index !== this.#index) this.root.firstChild.scrollTop = 0;
      this.#index = index;
      if (next !== null) this.#pages[index + 1] = { position: next, offset: offset + rows.length };
      this.#rows = rows;
      this.#onFormats(formatsOf(rows));
      this.#previous.disabled = index === 0;
      this.#next.disabled = next === null;
      this.#previous.hidden = this.#next.hidden = index === 0 && next === null;
      this.#range.textContent = rows.length === 0
        ? "No elements."
        : `${wholeText(offset + 1)}–${wholeText(offset + rows.length)} of ${
          wholeText(this.#facts.length)
        }`;
    } catch (error) {
      this.#range.textContent = error.message;
    }
  }
}

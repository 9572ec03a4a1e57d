// Shows a collection as a paged table, and the consumer groups of a stream.
import { COLLECTIONS, readGroups, readPage } from "./collection_pages.js";
import { DataTable } from "./data_table.js";
import { element } from "./dom.js";
import { durationText, wholeText } from "./number_texts.js";
import { bytesOf, formattedJson, isBinary, keyText, quotedText } from "./value_texts.js";
import { isLikelyFloat32, vectorText } from "./vectors.js";

/** A longer value is collapsed. */
const SUMMARY_CHARACTERS = 120;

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
  #body = element("tbody");
  #range = element("span", { id: "key-range", className: "hint", role: "status" });
  #previous = element("button", { type: "button", disabled: true }, "Previous");
  #next = element("button", { type: "button", disabled: true }, "Next");
  #pager = element("div", { className: "row pager" }, this.#previous, this.#next, this.#range);
  /** For each page that is known to exist: where it starts, and the rows before it. */
  #pages = [{ position: undefined, offset: 0 }];
  #index = 0;

  /** `facts` is what `KeyApi.read()` returned. */
  constructor(api, facts) {
    this.#api = api;
    this.#facts = facts;
    const headers = COLLECTIONS[facts.type].columns.map((label) =>
      element("th", { scope: "col" }, label)
    );
    const head = element("thead", {}, element("tr", {}, ...headers));
    this.root.append(
      element(
        "div",
        { id: "key-rows", className: "scroll", tabIndex: 0, role: "region", ariaLabel: "Elements" },
        element("table", { className: `rows-${facts.type}` }, head, this.#body),
      ),
      this.#pager,
    );
    this.#previous.addEventListener("click", () => this.#showPage(this.#index - 1));
    this.#next.addEventListener("click", () => this.#showPage(this.#index + 1));
  }

  async load() {
    await this.#showPage(0);
    if (this.#facts.type !== "stream") return;
    const groups = await readGroups(this.#api, this.#facts.key);
    const parent = element("div", { id: "key-groups", className: "stack" });
    new DataTable(parent, GROUPS).show(groups);
    const consumers = groups.flatMap(({ name, members }) =>
      members.map((member) => ({ ...member, group: name }))
    );
    if (consumers.length > 0) new DataTable(parent, CONSUMERS).show(consumers);
    this.root.append(parent);
  }

  async #showPage(index) {
    const { position, offset } = this.#pages[index];
    try {
      const { rows, next } = await readPage(this.#api, this.#facts, position);
      this.#index = index;
      if (next !== null) this.#pages[index + 1] = { position: next, offset: offset + rows.length };
      this.#body.replaceChildren(...rows.map((row) => element("tr", {}, ...row.map(cellOf))));
      this.root.firstChild.scrollTop = 0;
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

function cellOf(cell) {
  const content = Array.isArray(cell)
    ? cell.map(([name, value]) =>
      element("div", {}, element("b", {}, keyText(name)), " ", valueNode(value))
    )
    : [valueNode(cell)];
  return element("td", { className: "mono" }, ...content);
}

function valueNode(value) {
  const text = isBinary(value) ? binaryText(value) : value;
  if (text.length <= SUMMARY_CHARACTERS) return text;
  const summary = element("summary", {}, `${text.slice(0, SUMMARY_CHARACTERS)}…`);
  const details = element("details", {}, summary);
  const expand = () => details.append(element("pre", {}, formattedJson(text) ?? text));
  details.addEventListener("toggle", expand, { once: true });
  return details;
}

function binaryText(value) {
  const bytes = bytesOf(value);
  return isLikelyFloat32(bytes) ? vectorText(bytes, "FLOAT32") : quotedText(value);
}

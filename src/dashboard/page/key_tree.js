// The tree view of the Keys page: the scanned keys in folders by prefix.
import { element, isScrolledIntoView } from "./dom.js";
import { keyCountText, wholeText } from "./number_texts.js";
import { childrenOf, keyOf, nameOf, patternOf, PrefixTree } from "./prefix_tree.js";
import { keyText } from "./value_texts.js";

/** These two limit the rows in the page. More folders can be open than the tree is deep. */
const ROWS_PER_FOLDER = 100;
const OPEN_FOLDERS_MAX = 20;
const LABEL_LENGTH_MAX = 200;
/** The start of the ID of a key's button. */
const KEY_ID = "key ";

export class KeyTree {
  /** A scan pauses when it has found or visited this many keys. */
  scanLimits = { found: 20_000, visited: 1_000_000 };
  element;
  #listener;
  #tree = new PrefixTree();
  /** The first shown row of each open folder, by its prefix, in the order of their opening. */
  #firstRows = new Map();
  /** The buttons by an ID that outlasts a redraw. */
  #buttons = new Map();
  #isComplete = false;
  #selectedName = null;

  /** The listener has `onSelected(key)` as for the list, and `onNarrowed(pattern)` for one prefix. */
  constructor(root, listener) {
    this.element = root;
    this.#listener = listener;
  }

  get size() {
    return this.#tree.size;
  }

  get isFull() {
    return this.#tree.isFull;
  }

  /** Removes the keys. Folders stay open, if the next scan finds them again. */
  clear() {
    this.#tree = new PrefixTree();
    for (const prefix of this.#firstRows.keys()) this.#firstRows.set(prefix, 0);
    this.#firstRows.set("", 0);
    this.show(false);
  }

  add(keys) {
    for (const key of keys) this.#tree.add(key);
  }

  /** Draws the keys. `isScanned` says whether the scan has reached its end. */
  show(isScanned) {
    this.#isComplete = isScanned && !this.isFull;
    this.#draw();
  }

  statusText(place) {
    const count = keyCountText(this.size) + place;
    if (this.#isComplete) return count;
    return this.isFull
      ? `Incomplete: the tree is full at ${count}. Scan one prefix, or narrow the search.`
      : `Incomplete: ${count} so far. Prefixes and keys may be missing.`;
  }

  /** Returns the keys that are on the screen. */
  shownKeys() {
    return [...this.#buttons]
      .filter(([id, button]) => id.startsWith(KEY_ID) && isScrolledIntoView(button, this.element))
      .map(([id]) => keyOf(id.slice(KEY_ID.length)));
  }

  /** Removes a deleted key. Returns the element that should get the focus, if any. */
  remove(key) {
    const index = [...this.#buttons.keys()].indexOf(KEY_ID + nameOf(key));
    this.#tree.delete(key);
    this.#draw([...this.#buttons].find(([, button]) => button === document.activeElement)?.[0]);
    const buttons = [...this.#buttons.values()];
    return buttons[index] ?? buttons.at(-1);
  }

  #draw(focusedId) {
    const { scrollTop } = this.element;
    this.#buttons.clear();
    this.element.replaceChildren(this.#list(this.#tree.root));
    this.element.hidden = this.size === 0;
    this.element.scrollTop = scrollTop;
    this.#buttons.get(focusedId)?.focus();
  }

  #list(folder) {
    const children = childrenOf(folder);
    const lastPage = Math.max(0, Math.ceil(children.length / ROWS_PER_FOLDER) - 1);
    const first = Math.min(this.#firstRows.get(folder.prefix), lastPage * ROWS_PER_FOLDER);
    const controls = this.#controls(folder, first, children.length);
    const rows = children.slice(first, first + ROWS_PER_FOLDER).map((child) =>
      typeof child === "string" ? this.#keyRow(child, folder) : this.#folderRow(child, folder)
    );
    if (controls.length > 0) rows.unshift(element("li", { className: "row pager" }, ...controls));
    return element("ul", {}, ...rows);
  }

  #folderRow(folder, parent) {
    const { prefix, names } = folder;
    const id = `folder ${prefix}`;
    const isOpen = this.#firstRows.has(prefix);
    const button = this.#button(id, "branch", () => {
      if (isOpen) this.#close(prefix);
      else this.#open(prefix);
      this.#draw(id);
    });
    const count = (this.#isComplete ? "" : "≥ ") + keyCountText(names.length);
    button.ariaExpanded = String(isOpen);
    button.append(label(prefix.slice(parent.prefix.length, -1), ":"), " ");
    button.append(element("span", { className: "hint" }, count));
    return element("li", {}, button, ...isOpen ? [this.#list(folder)] : []);
  }

  #keyRow(name, parent) {
    const id = KEY_ID + name;
    const button = this.#button(id, "branch", () => {
      if (this.#listener.onSelected(keyOf(name))) this.#selectedName = name;
      this.#draw(id);
    });
    button.ariaCurrent = name === this.#selectedName ? "true" : null;
    button.append(label(name.slice(parent.prefix.length), ""));
    return element("li", {}, button);
  }

  /** Returns the buttons that page through a long folder, and that scan an incomplete one. */
  #controls({ prefix }, first, count) {
    const controls = [];
    const end = Math.min(count, first + ROWS_PER_FOLDER);
    const turn = (text, to) => {
      const id = `${text} ${prefix}`;
      const isPossible = to >= 0 && to < count;
      const button = this.#button(id, "", () => {
        if (isPossible) this.#firstRows.set(prefix, to);
        this.#draw(id);
      });
      // Unlike a disabled button, it keeps the focus.
      return Object.assign(button, { textContent: text, ariaDisabled: String(!isPossible) });
    };
    if (count > ROWS_PER_FOLDER) {
      const range = `${wholeText(first + 1)}–${wholeText(end)} of ${wholeText(count)}`;
      controls.push(turn("Previous", first - ROWS_PER_FOLDER), turn("Next", end));
      controls.push(element("span", { className: "hint" }, range));
    }
    if (!this.#isComplete && prefix !== "") {
      const narrow = () => this.#listener.onNarrowed(patternOf(prefix));
      const button = this.#button(`scan ${prefix}`, "", narrow);
      controls.push(Object.assign(button, { textContent: "Scan this prefix" }));
    }
    return controls;
  }

  #button(id, className, onclick) {
    const button = element("button", { type: "button", className, onclick });
    this.#buttons.set(id, button);
    return button;
  }

  /** Opens a folder. If too many are open, the oldest one that does not contain it is closed. */
  #open(prefix) {
    this.#firstRows.set(prefix, 0);
    if (this.#firstRows.size <= OPEN_FOLDERS_MAX) return;
    this.#close([...this.#firstRows.keys()].find((each) => !prefix.startsWith(each)));
  }

  #close(prefix) {
    for (const each of this.#firstRows.keys()) {
      if (each.startsWith(prefix)) this.#firstRows.delete(each);
    }
  }
}

function label(segment, suffix) {
  const text = keyText(keyOf(segment));
  const shown = text.length > LABEL_LENGTH_MAX ? `${text.slice(0, LABEL_LENGTH_MAX)}…` : text;
  return element("span", { className: "mono wrapped" }, shown.toWellFormed() + suffix);
}

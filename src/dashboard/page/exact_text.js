// Preserves a stored text's line endings while it is edited in a text area, which has only LF.

const ANY_END = /\r\n?|\n/g;

export class ExactText {
  /** The text as the text area shows it. */
  #shown;
  /** The stored line ending for each LF, in order. */
  #ends;

  constructor(text) {
    this.#shown = text.replace(ANY_END, "\n");
    this.#ends = text.match(ANY_END) ?? [];
  }

  /** The text to store. It equals the original wherever nothing was edited. */
  get text() {
    let text = "", before = "";
    this.#shown.split("\n").forEach((line, i) => {
      const end = this.#ends[i] ?? "";
      // An adjacent CR and LF would become one line ending.
      const own = before === "\r" && line === "" && end === "\n" ? "\r" : end;
      text += line + own;
      before = own;
    });
    return text;
  }

  /**
   * Takes the text area's content after one edit, and the cursor at the end of that edit. A new
   * line gets the ending of the line that it replaces or follows.
   */
  change(shown, cursor) {
    const old = this.#shown, length = Math.min(old.length, shown.length);
    let before = 0, behind = 0;
    const extendBehind = (max) => {
      while (behind < max && old.at(-1 - behind) === shown.at(-1 - behind)) behind++;
    };
    // The cursor shows which of several equal lines was deleted.
    extendBehind(Math.min(length, shown.length - cursor));
    while (before < length - behind && old[before] === shown[before]) before++;
    extendBehind(length - before);
    const from = lineCount(old, 0, before), to = lineCount(old, 0, old.length - behind);
    const end = this.#ends[to > from ? from : from - 1] ?? this.#ends[from] ?? "\n";
    const added = lineCount(shown, before, shown.length - behind);
    this.#ends = [
      ...this.#ends.slice(0, from),
      ...Array(added).fill(end),
      ...this.#ends.slice(to),
    ];
    this.#shown = shown;
  }
}

function lineCount(text, from, to) {
  let count = 0;
  for (let at = text.indexOf("\n", from); at >= 0 && at < to; at = text.indexOf("\n", at + 1)) {
    count++;
  }
  return count;
}

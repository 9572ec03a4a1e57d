// DOM construction. Strings always become text nodes, so user data is never parsed as markup.

export function element(tag, properties = {}, ...children) {
  const node = Object.assign(document.createElement(tag), properties);
  node.append(...children);
  return node;
}

/**
 * Sets a node's text only if it differs, which keeps the user's selection and spares screen
 * readers.
 */
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

/** Shows a notice's lines, or hides it if it has none. */
export function showNotice(notice, { lines, isFailing }) {
  notice.hidden = lines.length === 0;
  notice.classList.toggle("failing", isFailing);
  setTextWithUnits(notice, lines.join("\n"));
}

/** Returns whether some part of a node is inside the visible part of an area that scrolls. */
export function isScrolledIntoView(node, area) {
  const { top, bottom } = node.getBoundingClientRect();
  const visible = area.getBoundingClientRect();
  return bottom > visible.top && top < visible.bottom;
}

/** A figure as `number_texts.js` formats it, with one or two units. */
const QUANTITY =
  /((?:≈ )?\d[\d.,]*(?:[kMGT]\b|(?: (?:[KMGT]iB|B|[µm]?s|min|h|d)\b| %)(?: \d+ (?:s|min|h)\b)?))/;

/** Like `setText()`, but no line breaks between a number and its units. */
export function setTextWithUnits(node, text) {
  if (node.textContent === text) return;
  const parts = text.split(QUANTITY);
  node.replaceChildren(
    ...parts.map((part, i) => i % 2 === 0 ? part : element("span", { className: "whole" }, part)),
  );
}

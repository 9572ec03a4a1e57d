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

// A radix tree that finds the values whose prefixes a key has. A lookup reads each byte of the key
// at most once, however many prefixes there are.

class PrefixNode<Value> {
  /** The children, by the first byte after this node's prefix. */
  readonly children = new Map<number, PrefixNode<Value>>();
  readonly values: Value[] = [];
  /** The distinct values of this node and its ancestors, once a lookup has ended here. */
  matches: readonly Value[] | null = null;

  constructor(readonly prefix: Uint8Array, public parent: PrefixNode<Value> | null) {}
}

export class PrefixTree<Value> {
  readonly #root = new PrefixNode<Value>(new Uint8Array(0), null);

  constructor(entries: Iterable<readonly [prefix: Uint8Array, value: Value]>) {
    for (const [prefix, value] of entries) this.#addNode(prefix).values.push(value);
  }

  /** Returns each value that has a prefix of `key` once. Repeated lookups allocate nothing. */
  find(key: Uint8Array): readonly Value[] {
    const node = this.#longestMatch(key);
    node.matches ??= valuesUpFrom(node);
    return node.matches;
  }

  #longestMatch(key: Uint8Array): PrefixNode<Value> {
    let node = this.#root;
    while (node.prefix.length < key.length) {
      const from = node.prefix.length;
      const child = node.children.get(key[from]);
      if (child === undefined || sharedLength(child.prefix, key, from) < child.prefix.length) break;
      node = child;
    }
    return node;
  }

  /** Returns the node of this prefix, and creates it if needed. */
  #addNode(prefix: Uint8Array): PrefixNode<Value> {
    let node = this.#longestMatch(prefix);
    if (node.prefix.length === prefix.length) return node;
    const sibling = node.children.get(prefix[node.prefix.length]);
    if (sibling !== undefined) {
      const length = sharedLength(sibling.prefix, prefix, node.prefix.length);
      node = attach(new PrefixNode(prefix.subarray(0, length), node));
      sibling.parent = node;
      attach(sibling);
    }
    return node.prefix.length === prefix.length ? node : attach(new PrefixNode(prefix, node));
  }
}

/** Makes the node its parent's child, in place of any other that starts with the same byte. */
function attach<Value>(node: PrefixNode<Value>): PrefixNode<Value> {
  const parent = node.parent!;
  parent.children.set(node.prefix[parent.prefix.length], node);
  return node;
}

function valuesUpFrom<Value>(last: PrefixNode<Value>): Value[] {
  const values = new Set<Value>();
  for (let node: PrefixNode<Value> | null = last; node !== null; node = node.parent) {
    for (const value of node.values) values.add(value);
  }
  return [...values];
}

/** Returns the length of the common prefix of two arrays that are equal before `from`. */
function sharedLength(a: Uint8Array, b: Uint8Array, from: number): number {
  const end = Math.min(a.length, b.length);
  let at = from;
  while (at < end && a[at] === b[at]) at++;
  return at;
}

// The comparison of names whatever their case and separators.

/** Returns the same key for all spellings of a name: `max-clients`, `max_clients`, `maxClients`. */
export function spellingKey(name: string): string {
  return name.toLowerCase().replace(/[-_\u2010-\u2015\u2212]/g, "");
}

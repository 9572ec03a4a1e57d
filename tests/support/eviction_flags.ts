// The flags of a server that evicts keys without a TTL, which the default policy keeps.

export const EVICT_ANY_KEY: readonly string[] = ["--maxmemory-policy", "allkeys-lru"];

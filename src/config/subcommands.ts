// The executable's subcommands: their names, and what --help says of each; it runs none.

export const SUBCOMMANDS = {
  serve: "Run the server (the default)",
  ping: "Check that a server is ready; exits with 0 or 1",
  bench: "Measure a server's throughput and latency",
  import: "Import keys from an RDB file, an AOF directory or a Redis server",
  export: "Export a server's keys to an RDB file",
  cluster: "Show, reshard, back up or recover a cluster",
  wal: "Verify, dump, load or repair a data directory",
} as const;

/** Those that have flags of their own and end by themselves. */
export const TOOLS: readonly string[] = Object.keys(SUBCOMMANDS).filter((name) => name !== "serve");

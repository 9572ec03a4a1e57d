// The names and descriptions of the executable's subcommands.

export const SUBCOMMANDS = {
  serve: "Run the server (the default)",
  ping: "Check that a server is ready; exits with 0 or 1",
  bench: "Measure a server's throughput and latency",
  import: "Import a Parquet table, an RDB file, an AOF directory or a Redis server",
  table: "Load, switch, verify or drop a versioned table",
  export: "Export a server's keys to an RDB file",
  cluster: "Show, reshard, back up or recover a cluster",
  wal: "Verify, dump, load or repair a data directory",
} as const;

/** The subcommands other than `serve`, which have their own flags. */
export const TOOLS: readonly string[] = Object.keys(SUBCOMMANDS).filter((name) => name !== "serve");

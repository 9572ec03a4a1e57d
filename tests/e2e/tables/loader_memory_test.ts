// suite: long
// The memory of `mayfly table load`.
import assert from "node:assert/strict";
import { ids, writeParquet } from "../../support/data/parquet_files.ts";
import { BY_ID, untilWriting } from "../../support/data/versioned_tables.ts";
import { needsLinux } from "../../support/needs.ts";
import { DataDirectory } from "../../support/servers/data_directory.ts";
import { statusMib } from "../../support/servers/process_memory.ts";
import { MayflyProcess, startServer } from "../../support/servers/server.ts";

Deno.test(
  "long rows after short ones take the loader no more memory",
  needsLinux("/proc"),
  async () => {
    using folder = new DataDirectory();
    await using server = await startServer();
    const texts = [...Array(4112).fill(""), ...Array(1000).fill("x".repeat(2 ** 18))];
    const peakOf = async (name: string, text: unknown[]): Promise<number> => {
      const path = writeParquet(
        folder,
        name,
        { id: ids(0, text.length), text },
        { rowGroupSize: 1e6 },
      );
      const args = ["table", "load", name, path, ...BY_ID, "--rate", "10", "-p", `${server.port}`];
      const loader = new MayflyProcess(args, {});
      try {
        await untilWriting(server, name);
        return statusMib(loader, "VmHWM");
      } finally {
        loader.signal("SIGKILL");
        await loader.exit;
      }
    };
    const first = await peakOf("first", texts.toReversed());
    const last = await peakOf("last", texts);
    assert.ok(last < 1.5 * first, `${last} MiB instead of ${first}`);
  },
);

// suite: long
// The memory of `mayfly table load` and `update`.
import assert from "node:assert/strict";
import { ids, writeParquet } from "../../support/data/parquet_files.ts";
import { BY_ID, table, untilWriting } from "../../support/data/versioned_tables.ts";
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

Deno.test("an update's memory does not grow with the table", needsLinux("/proc"), async () => {
  using folder = new DataDirectory();
  await using server = await startServer();
  const one = writeParquet(folder, "one", { id: [0n], text: ["new"] });
  const peakOf = async (name: string, rowCount: number): Promise<number> => {
    const rows = { id: ids(0, rowCount), text: Array(rowCount).fill("x".repeat(2000)) };
    await table(0, server, "load", name, writeParquet(folder, name, rows), ...BY_ID);
    const args = ["table", "update", name, one, "--rate", "10", "-p", `${server.port}`];
    const loader = new MayflyProcess(args, {});
    try {
      await untilWriting(server, name);
      return statusMib(loader, "VmHWM");
    } finally {
      loader.signal("SIGKILL");
      await loader.exit;
    }
  };
  const small = await peakOf("small", 40_000);
  const large = await peakOf("large", 200_000);
  // The large table has 305 MiB more.
  assert.ok(large < small + 100, `${large} MiB instead of ${small}`);
});

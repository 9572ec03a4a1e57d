// Prepares the folder in which a cluster's node keeps its copies of the tables' files.
import fs from "node:fs";
import type { Config } from "../config/config.ts";
import { tableFolderOf } from "../config/table_folder.ts";

/** Creates the folder, and deletes the unfinished files of an earlier run. */
export function prepareTableFolder(config: Config): void {
  const folder = tableFolderOf(config)!;
  fs.mkdirSync(folder, { recursive: true, mode: 0o700 });
  for (const name of fs.readdirSync(folder)) {
    if (name.endsWith(".tmp")) fs.rmSync(`${folder}/${name}`);
  }
}

/** Takes over the files of the standalone server or the backup in the data directory, which keeps them too. */
export function adoptTableFiles(config: Config): void {
  for (const name of fs.readdirSync(config.dataDir)) {
    if (!name.startsWith("snapshot-table-")) continue;
    const from = `${config.dataDir}/${name}`;
    const to = `${tableFolderOf(config)}/${name}`;
    fs.rmSync(to, { force: true });
    try {
      fs.linkSync(from, to);
    } catch {
      // Some file systems have no hard links.
      fs.copyFileSync(from, to);
    }
  }
}

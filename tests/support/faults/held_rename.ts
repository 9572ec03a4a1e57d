// A preload that holds one asynchronous rename, which is the last step of writing a table's file.
//
// Once the file at the URL's `path` exists, the next rename adds `.held` to its name, and waits until
// that file is deleted.
import fs from "node:fs";
import { isInheritedCopy, isThreadCopy, preloadInThreads } from "../servers/thread_preload.ts";

const path = new URL(import.meta.url).searchParams.get("path")!;
const { rename } = fs.promises;

async function heldRename(from: fs.PathLike, to: fs.PathLike): Promise<void> {
  if (fs.existsSync(path)) {
    fs.renameSync(path, `${path}.held`);
    while (fs.existsSync(`${path}.held`)) await new Promise((resolve) => setTimeout(resolve, 10));
  }
  await rename(from, to);
}

if (isThreadCopy(import.meta.url)) fs.promises.rename = heldRename;
if (!isInheritedCopy(import.meta.url)) preloadInThreads(import.meta.url, "after");

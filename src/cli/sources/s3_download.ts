// Downloads an object or a prefix of S3 into a temporary file, once its listing has passed the checks.
import { formatMemorySize } from "../../config/memory_size.ts";
import { UnlinkedFile } from "../../startup/unlinked_file.ts";
import { diskSpaceOf } from "../../wal/disk/disk_space.ts";
import { enclosingFolders, refuseTableFormat, TABLE_MARKERS } from "../parquet/folder_traces.ts";
import { reading } from "../tool_failure.ts";
import type { ProgressLine } from "../transfer/progress_line.ts";
import { ObjectTree } from "./object_tree.ts";
import { S3Bucket, S3Failure, type S3Object } from "./s3_bucket.ts";
import { createS3Client } from "./s3_client.ts";

const S3_URL = /^s3:\/\/([\w.-]+)(?:\/(.*))?$/s;
const RANGE_BYTES = 8 * 2 ** 20;
/** One connection to S3 carries about 100 MB per second, and many small parts wait mostly for answers. */
const REQUESTS_MAX = 32;

interface PlacedObject extends S3Object {
  /** Its offset in the temporary file. */
  readonly offset: number;
}

export async function downloadTree(url: string, line: ProgressLine): Promise<ObjectTree> {
  const [, name, key = ""] = S3_URL.exec(url) ?? [];
  // Such a URL may have a password.
  if (name === undefined) throw new Error("a URL of S3 is s3://bucket/key or s3://bucket/prefix/");
  using bucket = new S3Bucket(await createS3Client(), name);
  const found = await findObjects(bucket, key);
  const tree = new ObjectTree(inTemporaryFolder(url, () => new UnlinkedFile()));
  try {
    const objects = found.map((it) => ({
      ...it,
      offset: tree.add(bucket.urlOf(it.key), it.bytes),
    }));
    if (found[0].key !== key || key.endsWith("/")) await refuseTableFormats(bucket, tree, url);
    refuseLackOfSpace(tree, url);
    await download(bucket, objects, tree, line);
    return tree;
  } catch (error) {
    tree[Symbol.dispose]();
    throw error;
  }
}

/** As on a disk, a folder's name needs no slash at its end. Reading one object needs no listing. */
async function findObjects(bucket: S3Bucket, key: string): Promise<S3Object[]> {
  const isPrefix = key === "" || key.endsWith("/");
  const object = isPrefix ? null : await bucket.head(key).catch(keepRefusal);
  const isObject = object !== null && !(object instanceof S3Failure);
  if (isObject && object.bytes > 0) return [object];
  const objects = (await Array.fromAsync(bucket.list(isPrefix ? key : `${key}/`))).flat();
  if (objects.length > 0) return objects;
  if (isObject) return [object];
  throw object ?? new S3Failure(bucket.urlOf(key), "no object has this prefix");
}

/** Returns the error if the server has refused the request, and throws any other. */
function keepRefusal(error: unknown): S3Failure {
  if (error instanceof S3Failure && error.status >= 400 && error.status < 500) return error;
  throw error;
}

/** A partition's table has its markers outside the prefix, which the user may not be allowed to list. */
async function refuseTableFormats(bucket: S3Bucket, tree: ObjectTree, url: string): Promise<void> {
  const inner = [...tree.folders].filter((it) => it.length >= tree.absolute(url).length);
  const outer = [...enclosingFolders(tree, url)].filter((it) => tree.has(it));
  const prefixes = outer.flatMap((folder) => TABLE_MARKERS.map((it) => `${folder}/${it}/`));
  await Promise.all(prefixes.map(async (prefix) => {
    const page = await bucket.list(prefix.slice(bucket.urlOf("").length)).next().catch(keepRefusal);
    if (page instanceof S3Failure) return;
    for (const { key } of page.value ?? []) tree.add(bucket.urlOf(key), 0);
  }));
  for (const folder of [...outer, ...inner]) reading(url, () => refuseTableFormat(tree, folder));
}

function refuseLackOfSpace({ bytes, file: { folder } }: ObjectTree, url: string): void {
  const { freeBytes } = diskSpaceOf(folder);
  if (bytes <= freeBytes) return;
  throw new Error(
    `${url} has ${formatMemorySize(bytes)}, but ${folder} has only ${
      formatMemorySize(freeBytes)
    } ` +
      "free for its download: set TMPDIR to a folder with more space",
  );
}

async function download(
  bucket: S3Bucket,
  objects: readonly PlacedObject[],
  { file, bytes: totalBytes }: ObjectTree,
  line: ProgressLine,
): Promise<void> {
  const ranges = rangesOf(objects);
  const failure = new AbortController();
  const { signal } = failure;
  let doneBytes = 0;
  async function readRanges(): Promise<void> {
    for (const [object, start, end] of ranges) {
      const url = bucket.urlOf(object.key);
      const write = (bytes: Uint8Array, at: number): void => {
        signal.throwIfAborted();
        inTemporaryFolder(url, () => file.write(bytes, object.offset + at));
        doneBytes += bytes.length;
        line.show(`downloading: ${Math.floor(100 * doneBytes / totalBytes)} %`);
      };
      // Node.js warns of more than ten listeners on one signal.
      await bucket.read(object, start, end, write, AbortSignal.any([signal]));
    }
  }
  const abort = (error: unknown): void => failure.abort(error);
  await Promise.all(Array.from({ length: REQUESTS_MAX }, () => readRanges().catch(abort)));
  signal.throwIfAborted();
}

function* rangesOf(objects: readonly PlacedObject[]): Generator<[PlacedObject, number, number]> {
  for (const object of objects) {
    for (let start = 0; start < object.bytes; start += RANGE_BYTES) {
      yield [object, start, Math.min(object.bytes, start + RANGE_BYTES)];
    }
  }
}

function inTemporaryFolder<Result>(url: string, work: () => Result): Result {
  try {
    return work();
  } catch (cause) {
    const reason = (cause as Error).message;
    throw new Error(`cannot write ${url} to a temporary file (see TMPDIR): ${reason}`, { cause });
  }
}

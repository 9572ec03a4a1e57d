// Lists and reads the objects of one bucket. An error names its object, and has no credentials.
import type { Readable } from "node:stream";
import { clearTimeout, setTimeout } from "node:timers";
import type { S3Client } from "@aws-sdk/client-s3";
import { sdk } from "./aws_sdk.ts";
import { SILENCE_MS_MAX } from "./s3_client.ts";

export interface S3Object {
  readonly key: string;
  readonly bytes: number;
  readonly etag: string | undefined;
}

/** The SDK repeats a request, but not a response that breaks off. */
const BODY_ATTEMPTS_MAX = 3;
const CHANGED = "it has changed during the download: load it once its writer has finished";
/** The answer to HEAD has only a status. */
const STATUS_TEXTS: Readonly<Record<number, string>> = {
  403: "access is denied",
  404: "it does not exist",
};

/** A request that has failed. The status is 0 without an answer. */
export class S3Failure extends Error {
  constructor(url: string, reason: string, readonly status: number = 0) {
    super(`${url} cannot be read: ${reason}`);
  }
}

export class S3Bucket implements Disposable {
  constructor(readonly client: S3Client, readonly name: string) {}

  urlOf(key: string): string {
    return `s3://${this.name}/${key}`;
  }

  async head(key: string): Promise<S3Object> {
    const command = new sdk.HeadObjectCommand({ Bucket: this.name, Key: key });
    const { ContentLength, ETag } = await this.#named(key, this.client.send(command));
    return { key, bytes: ContentLength ?? 0, etag: ETag };
  }

  /** Yields the objects whose keys start with `prefix`, a page at a time. */
  async *list(prefix: string): AsyncGenerator<S3Object[]> {
    const input = { Bucket: this.name, Prefix: prefix };
    const pages = sdk.paginateListObjectsV2({ client: this.client }, input);
    while (true) {
      const { value: page } = await this.#named(prefix, pages.next());
      if (page === undefined) return;
      yield (page.Contents ?? []).map((it) => ({ key: it.Key!, bytes: it.Size!, etag: it.ETag }));
    }
  }

  /** Passes the bytes `[start, end)` to `write`, unless the object has changed since it was listed. */
  async read(
    { key, etag }: S3Object,
    start: number,
    end: number,
    write: (bytes: Uint8Array, offset: number) => void,
    abortSignal: AbortSignal,
  ): Promise<void> {
    const url = this.urlOf(key);
    let at = start;
    for (let attempt = 0; attempt < BODY_ATTEMPTS_MAX; attempt++) {
      const range = `${at}-${end - 1}`;
      const command = new sdk.GetObjectCommand({
        Bucket: this.name,
        Key: key,
        IfMatch: etag,
        Range: `bytes=${range}`,
      });
      const response = await this.#named(key, this.client.send(command, { abortSignal }));
      if ((response.ETag ?? etag) !== etag) throw new S3Failure(url, CHANGED);
      if (response.ContentLength !== end - at) {
        throw new S3Failure(url, `the server did not answer with the bytes ${range}`);
      }
      for await (const chunk of chunksUntilBreak(response.Body as Readable)) {
        write(chunk, at);
        at += chunk.length;
      }
      if (at === end) return;
    }
    throw new S3Failure(url, `its download broke off ${BODY_ATTEMPTS_MAX} times`);
  }

  [Symbol.dispose](): void {
    this.client.destroy();
  }

  async #named<Result>(key: string, request: Promise<Result>): Promise<Result> {
    try {
      return await request;
    } catch (error) {
      const status = error instanceof sdk.S3ServiceException
        ? error.$metadata.httpStatusCode ?? 0
        : 0;
      const reason = reasonOf(error as Error, status);
      throw new S3Failure(this.urlOf(key), status ? await this.#masked(reason) : reason, status);
    }
  }

  /** A server may quote the headers that it rejects. */
  async #masked(text: string): Promise<string> {
    const { secretAccessKey, sessionToken } = await this.client.config.credentials();
    return text.replaceAll(secretAccessKey, "***").replaceAll(sessionToken || "***", "***");
  }
}

/** Ends early if the connection fails or falls silent. */
async function* chunksUntilBreak(body: Readable): AsyncGenerator<Uint8Array> {
  const timer = setTimeout(() => body.destroy(), SILENCE_MS_MAX);
  try {
    for await (const chunk of body) {
      timer.refresh();
      yield chunk;
    }
  } catch {
    // The caller counts the bytes.
  } finally {
    clearTimeout(timer);
  }
}

function reasonOf(error: Error, status: number): string {
  const { name, message, code } = error as Error & { code?: string };
  if (status === 412 || name === "NoSuchKey") return CHANGED;
  if (name === "CredentialsProviderError") {
    return `${
      message.replace(/\.$/, "")
    }: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE`;
  }
  // The runtime's message would quote the URL, with any password in it.
  if (message.startsWith("Invalid URL")) {
    return "the endpoint is not a valid URL: see AWS_ENDPOINT_URL";
  }
  if (status === 0) return message || code || name;
  const text = /^Unknown/.test(message)
    ? STATUS_TEXTS[status] ?? "it failed"
    : `${name}: ${message}`;
  return `${text.replace(/\.$/, "")} (HTTP ${status})`;
}

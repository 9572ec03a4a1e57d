// Shows a client the progress of a batch whose answer the model sends slowly.
//
// The answer has to be complete before it can be put in order. Meanwhile the client gets the
// headers, and a space for each piece that arrives. JSON allows that before a value.
import { type BodySource, type Bytes, sourceOf } from "../body_source.ts";
import type { Header } from "../proxy_headers.ts";
import type { ProxyAnswer } from "../proxy_parts.ts";

const SPACE = 32;

export class PaddedAnswer {
  hasStarted = false;
  readonly #headers = Promise.withResolvers<Header[]>();
  /** Resolves the read that waits for progress. */
  #wake: (() => void) | null = null;

  /** Sends these headers, with status 200, without waiting for the result. */
  start(headers: Header[]): void {
    this.hasStarted = true;
    this.#headers.resolve(headers);
  }

  noteProgress(): void {
    this.#wake?.();
  }

  /** Resolves to the result of `work`, or to a padded answer if `start()` is called first. */
  race<Other extends string>(work: Promise<ProxyAnswer | Other>): Promise<ProxyAnswer | Other> {
    const padded = this.#headers.promise.then((headers) => ({
      status: 200,
      headers,
      body: this.#pad(work),
    }));
    return Promise.race([work, padded]);
  }

  #pad(work: Promise<ProxyAnswer | string>): BodySource {
    let isDone = false;
    const result = work.then((answer) => {
      if (typeof answer === "string") return null;
      const body = "read" in answer.body ? answer.body : sourceOf(answer.body);
      return answer.status === 200 ? body : (body.close(), null);
    }, () => null).finally(() => {
      isDone = true;
      this.noteProgress();
    });
    const read = async (): Promise<Bytes | null> => {
      if (!isDone) await new Promise<void>((resolve) => this.#wake = resolve);
      if (!isDone) return Uint8Array.of(SPACE);
      const body = await result;
      // It is too late for an error status, so the connection is aborted.
      if (body === null) throw new Error("The batch has failed");
      return await body.read();
    };
    return { read, close: () => void result.then((body) => body?.close()) };
  }
}

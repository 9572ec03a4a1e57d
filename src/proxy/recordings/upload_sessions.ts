// The upload URLs that clients have been given, which they may use without the proxy's password.
//
// Gemini's SDKs send no credentials to such a URL, because its session's ID is one.
import { type Header, headerValue } from "../messages/proxy_headers.ts";
import type { UpstreamRequest } from "../upstream/upstream.ts";

const SESSIONS_MAX = 4096;

export class UploadSessions {
  /** Oldest first. */
  readonly #urls = new Set<string>();

  /** Takes the headers of an answer, as its client gets them. */
  add(headers: readonly Header[]): void {
    const url = headerValue(headers, "x-goog-upload-url");
    if (url === undefined || !/[?&]upload_id=[^&]/.test(url)) return;
    this.#urls.add(url);
    if (this.#urls.size > SESSIONS_MAX) this.#urls.delete(this.#urls.values().next().value!);
  }

  admits({ method, url }: UpstreamRequest): boolean {
    return (method === "POST" || method === "PUT") && this.#urls.has(url);
  }
}

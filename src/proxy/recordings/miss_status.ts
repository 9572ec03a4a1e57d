// Chooses a status for a miss that its client does not retry.
import { type Header, joinedValue } from "../messages/proxy_headers.ts";

/** Returns the status that replaces 424, or null. `setting` is `--proxy-miss-status`. */
export function missStatus(lines: readonly Header[], setting: number | null): number | null {
  return setting ?? (isLangChain(lines) ? 400 : null);
}

/**
 * LangChain.js retries every status above 413, for over a minute. Only its client of OpenAI names
 * itself. That of Anthropic always sends the header for browsers, and that of Gemini uses Google's
 * former SDK.
 */
function isLangChain(lines: readonly Header[]): boolean {
  const agent = joinedValue(lines, "user-agent") ?? "";
  const allowsBrowsers = joinedValue(lines, "anthropic-dangerous-direct-browser-access") === "true";
  return agent.startsWith("langchainjs") || agent.startsWith("Anthropic/JS") && allowsBrowsers ||
    /(?:^| )genai-js\//.test(joinedValue(lines, "x-goog-api-client") ?? "");
}

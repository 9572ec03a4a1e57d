// Chooses a status for a miss that its client does not retry.
import { headerOf } from "../../runtime/request_parts.ts";

/** Returns the status that replaces 424, or null. `setting` is `--proxy-miss-status`. */
export function missStatus(request: Request, setting: number | null): number | null {
  return setting ?? (isLangChain(request) ? 400 : null);
}

/**
 * LangChain.js retries every status above 413, for over a minute. Only its client of OpenAI names
 * itself. That of Anthropic always sends the header for browsers, and that of Gemini uses Google's
 * former SDK.
 */
function isLangChain(request: Request): boolean {
  const agent = headerOf(request, "user-agent") ?? "";
  const allowsBrowsers = headerOf(request, "anthropic-dangerous-direct-browser-access") === "true";
  return agent.startsWith("langchainjs") || agent.startsWith("Anthropic/JS") && allowsBrowsers ||
    /(?:^| )genai-js\//.test(headerOf(request, "x-goog-api-client") ?? "");
}

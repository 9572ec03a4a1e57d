// A request's Content-Length header.
import { headerOf } from "../../runtime/request_parts.ts";

/** The most digits that are accepted, which keeps the number below 2^53. */
const LENGTH_DIGITS_MAX = 15;

/** Returns the request's Content-Length, or −1 if the header is missing or invalid. */
export function contentLength(request: Request): number {
  const text = headerOf(request, "content-length");
  if (text === null || text.length > LENGTH_DIGITS_MAX || text === "") return -1;
  let length = 0;
  for (let i = 0; i < text.length; i++) {
    const digit = text.charCodeAt(i) - 48;
    if (digit < 0 || digit > 9) return -1;
    length = length * 10 + digit;
  }
  return length;
}

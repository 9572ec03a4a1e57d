// Recognizes the errors with which Gemini and xAI reject an API key, although their status is 400.

export const REJECTED_KEY_STATUS: number = 400;
const REJECTED_KEY: RegExp = new RegExp(
  [
    "API_KEY_INVALID", // Gemini
    // Its endpoint for OpenAI's clients may send only the message.
    String.raw`"message": ?"[\w .]{0,32}Please (?:pass a valid|renew the) API key`,
    '"Incorrect API key provided', // xAI
  ].join("|"),
);

/** Takes the body of an error, or its start. */
export function rejectsKey(error: string): boolean {
  return REJECTED_KEY.test(error);
}

// Recognizes the errors with which Gemini and xAI reject an API key, although their status is 400.

export const REJECTED_KEY_STATUS: number = 400;
const REJECTED_KEY: RegExp = /API_KEY_INVALID|"Incorrect API key provided/;

/** Takes the body of an error, or its start. */
export function rejectsKey(error: string): boolean {
  return REJECTED_KEY.test(error);
}

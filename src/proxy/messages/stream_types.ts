// The content types of streamed answers.

export const EVENT_STREAM = /^text\/event-stream/i;
export const LINE_STREAM = /^application\/(?:x-)?(?:ndjson|jsonl|stream\+json)/i;
const OTHER_STREAM = /^application\/(?:x-)?json-seq|eventstream/i;

export function isStreamType(type: string): boolean {
  return EVENT_STREAM.test(type) || LINE_STREAM.test(type) || OTHER_STREAM.test(type);
}

// The content types of streamed answers.
import { remembered } from "../../bytes/memoized.ts";

export const EVENT_STREAM = /^text\/event-stream/i;
export const LINE_STREAM = /^application\/(?:x-)?(?:ndjson|jsonl|stream\+json)/i;
const OTHER_STREAM = /^application\/(?:x-)?json-seq|eventstream/i;

export const isStreamType: (type: string) => boolean = remembered((type) =>
  EVENT_STREAM.test(type) || LINE_STREAM.test(type) || OTHER_STREAM.test(type)
);

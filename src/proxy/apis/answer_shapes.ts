// The shapes of the answers of classifiers, decisions and audio, from their makers' schemas.
import { isObject } from "../messages/json_spans.ts";
import type { AnswerShape, JsonObject } from "./api.ts";

/** Users often call their own routes `/classify`, and a further field may report a side effect. */
const CLASSIFICATION_FIELD = /^(?:id|object|created|model|data|usage|error)$/;
/** The header of WebVTT, and the number and times of a cue. */
const SUBTITLE_MARKUP = /^\ufeff?WEBVTT.*|^(?:\d+\r?\n)?[\d:.,]+ --> .*/gm;
const TRANSCRIPT_CHUNKS: readonly unknown[] = ["transcription.chunk", "translation.chunk"];

/** vLLM has an object with `probs` for each input, and Infinity a list of scored labels. */
export const CLASSIFICATION: AnswerShape = {
  ...resultsIn(
    "data",
    (result) =>
      isObject(result)
        ? Number.isInteger(result.index) && isListOf(result.probs, Number.isFinite)
        : isListOf(result, isScoredLabel),
    (name) => CLASSIFICATION_FIELD.test(name),
  ),
  makerId: /^(?:infinity|classify)-/,
  classCount: (result) => Object(isObject(result) ? result.probs : result).length ?? 0,
};

/** Mistral's results lack OpenAI's `flagged`. */
export const MODERATION: AnswerShape = {
  ...resultsIn(
    "results",
    (result) => isObject(result) && isObject(result.categories) && isObject(result.category_scores),
  ),
  makerId: /^modr-/,
  // Mistral's IDs are plain UUIDs, as those of many own routes are.
  makerHeaders: ["mistral-correlation-id", "openai-version"],
  classCount: (result) => Object.keys(Object(result).category_scores ?? {}).length,
};

/** OpenAI's answers are a list, and those of System One an object. */
export const DECISION: AnswerShape = {
  isAnswer: ({ model, answers }) =>
    typeof model === "string" &&
    isListOf(isObject(answers) ? Object.values(answers) : answers, hasType),
};

export const TRANSCRIPT: AnswerShape = {
  isAnswer: ({ text }) => typeof text === "string",
  isEmpty: (answer) =>
    isBlank(typeof answer === "string" ? answer.replace(SUBTITLE_MARKUP, "") : answer.text),
  mediaType: /^(?:text\/(?:plain|vtt|srt)|application\/x-subrip)\b/i,
  mediaFormats: ["text", "srt", "vtt"],
  lastEvent: "transcript.text.done",
  joinChunks: joinTranscript,
};

export const SPEECH: AnswerShape = {
  isAnswer: () => false,
  mediaType: /^(?:audio\/|application\/octet-stream)/i,
  mediaNeedsLength: true,
  lastEvent: "speech.audio.done",
};

/** vLLM streams chunks like those of chat, with a finish reason after each segment of the audio. */
function joinTranscript(chunks: readonly JsonObject[]): JsonObject | null {
  if (!chunks.every(({ object }) => TRANSCRIPT_CHUNKS.includes(object))) return null;
  const choices = chunks.flatMap((chunk) => chunk.choices).filter(isObject);
  const reasons = choices.map((choice) => choice.finish_reason);
  const isComplete = Boolean(reasons.at(-1)) &&
    reasons.every((reason) => !reason || reason === "stop" || reason === "length");
  const texts = choices.map(({ delta }) => Object(delta).content)
    .filter((content) => typeof content === "string");
  return isComplete ? { ...chunks.at(-1), text: texts.join("") } : null;
}

function resultsIn(
  field: string,
  isResult: (result: unknown) => boolean,
  isKnown: (name: string) => boolean = () => true,
): AnswerShape {
  const isEnvelope = (answer: JsonObject): boolean =>
    typeof answer.model === "string" &&
    Object.keys(answer).every((name) => isKnown(name) || answer[name] === null);
  return {
    isAnswer: (answer) => isEnvelope(answer) && isListOf(answer[field], isResult),
    isEnvelope,
    hasOwnField: (answer) => !Object.keys(answer).every(isKnown),
    isResult,
  };
}

function isListOf(list: unknown, isElement: (element: unknown) => boolean): boolean {
  return Array.isArray(list) && list.length > 0 && list.every(isElement);
}

function isScoredLabel(value: unknown): boolean {
  return isObject(value) && typeof value.label === "string" && Number.isFinite(value.score);
}

function isBlank(text: unknown): boolean {
  return typeof text === "string" && text.trim() === "";
}

function hasType(value: unknown): boolean {
  return isObject(value) && typeof value.type === "string";
}

// The generated text of a model's answer, whole or streamed, in any provider's format.

/** The fields that hold text, or lead to it. */
const TEXT_FIELDS = "message delta content parts output response text refusal".split(" ");
/** Events and blocks that repeat the text, or hold something else. */
const SKIPPED_TYPE = /^response\.(?!(?:output_text|refusal)\.delta)|^stream-end$|^reasoning/;
const DEPTH_MAX = 8;

/** Returns the text of each choice that has any. */
export function answerTexts(body) {
  const events = parsed(body) ?? body.split("\n").map((line) => parsed(line.replace(/^data:/, "")));
  const texts = new Map();
  for (const event of [events].flat()) {
    for (const choice of [event?.choices ?? event?.candidates ?? event].flat()) {
      const index = choice === event ? 0 : choice?.index ?? 0;
      texts.set(index, (texts.get(index) ?? "") + textOf(choice, 0));
    }
  }
  return [...texts.values()].filter((text) => text !== "");
}

function textOf(value, depth) {
  if (typeof value === "string") return depth > 0 ? value : "";
  if (!value || value.thought || depth > DEPTH_MAX) return "";
  const type = value.type ?? value.event_type;
  if (typeof type === "string" && SKIPPED_TYPE.test(type)) return "";
  const parts = Array.isArray(value) ? value : TEXT_FIELDS.map((name) => value[name]);
  return parts.map((part) => textOf(part, depth + 1)).join("");
}

/** Returns null unless the text is a JSON object or array. */
export function parsed(text) {
  try {
    return /^\s*[[{]/.test(text) ? JSON.parse(text) : null;
  } catch {
    return null;
  }
}

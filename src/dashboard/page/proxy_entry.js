// The model proxy's entries as text. src/proxy/store/cache_entry.ts specifies them.
//
// Other clients can write these keys too, so any part of a value may be invalid.
import { answerTexts, parsed } from "./answer_text.js";
import { unpackDecimals } from "./decimal_words.js";
import { bytesText, durationText } from "./number_texts.js";
import { bytesOf, formattedJson, keyText } from "./value_texts.js";
import { isLikelyFloat32, vectorText } from "./vectors.js";

export const ENTRY_KEY = /^proxy:([^:]*):[\da-f]{64}(?:(?::3)?:checks)?$/;
const HEADER_BYTES = 8, MAGIC_BYTES = 4;
const CHECKSUM_BYTES = 4;
/** The offset of the first check and the size of each, by the value's magic. */
const CHECK_LAYOUTS = new Map([
  ["MFC1", () => [4, 16]],
  ["MFC2", () => [20, 40]],
  ["MFC3", (view) => [76 + 16 * view.getFloat64(68, true), 32]],
]);
/** The longest answer that the proxy stores. */
const PLAIN_BYTES_MAX = 32 * 2 ** 20;
const SHOWN_LENGTH_MAX = 262_144;
const BASE64_VECTOR = /"(?:embedding|base64)":\s*"([A-Za-z\d+/]+=*)"/;
const DAMAGED = "This entry is damaged or truncated.";
const decoder = new TextDecoder();

/** Describes an entry of `lengthBytes`, of which `bytes` may be only the start. */
export function entryText(key, bytes, lengthBytes) {
  // Unlike decodeURIComponent(), this accepts a long name that was cut inside an escape.
  const model = new URLSearchParams(`name=${ENTRY_KEY.exec(key)[1]}`).get("name");
  const isPart = bytes.length < lengthBytes;
  let sections;
  try {
    sections = sectionsOf(bytes, isPart);
  } catch {
    sections = [DAMAGED, decoder.decode(bytes)];
  }
  const note = isPart ? `Only the first ${bytesText(bytes.length)} were read.\n` : "";
  const text = `Model: ${keyText(model || "(none)")}\n${note}${sections.join("\n\n")}`;
  const rest = text.length > SHOWN_LENGTH_MAX ? "\n… the rest is not shown" : "";
  return text.slice(0, SHOWN_LENGTH_MAX).replace(/[^\P{Cc}\t\r\n]/gu, "\ufffd") + rest;
}

/** Throws if the description is invalid. */
function sectionsOf(bytes, isPart) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const magic = decoder.decode(bytes.subarray(0, MAGIC_BYTES));
  const layout = CHECK_LAYOUTS.get(magic)?.(view);
  if (layout) return ["Checks of old entries", ...checkTexts(view, layout)];
  const end = HEADER_BYTES + view.getUint32(MAGIC_BYTES, true);
  const body = magic === "MFP2"
    ? unpackDecimals(bytes.subarray(end, -CHECKSUM_BYTES))
    : bytes.subarray(end);
  const description = JSON.parse(decoder.decode(bytes.subarray(HEADER_BYTES, end)));
  const { storedAtMs, headers, plainBytes } = description;
  if (!/^MFP[12]$/.test(magic) || !Number.isFinite(storedAtMs)) throw new TypeError("Not an entry");
  const plain = plainBytes === undefined ? body : decompressed(body, plainBytes);
  const text = headers ? decoder.decode(plain) : outputJson(description, plain);
  const isJson = !headers || new Headers(headers).get("content-type")?.includes("/json");
  // Python writes NaN and Infinity, and Ollama's streams have a JSON text per line.
  const isValid = (json) => parsed(`[${json.replace(/NaN|Infinity/g, "0")}]`)?.length === 1;
  const isCut = plain.length < plainBytes || isJson && !isValid(text) && !text.endsWith("}\n");
  return [
    `Age: ${ageText(storedAtMs)} (stored ${new Date(storedAtMs).toLocaleString()})`,
    ...isCut && !isPart ? [DAMAGED] : [],
    ...(headers ? answerTexts(text) : vectorTexts(text)).map((each) => `Answer:\n${each}`),
    `${headers ? "Body" : "Output for one input"}:\n${formattedJson(text) ?? text}`,
  ];
}

function ageText(atMs) {
  return durationText((Date.now() - atMs) / 1000);
}

function* checkTexts(view, [start, checkBytes]) {
  for (let at = start; at < view.byteLength; at += checkBytes) {
    const [stored, matched] = [at, at + 8].map((each) => ageText(view.getFloat64(each, true)));
    yield `An entry from ${stored} ago still matched the model's ${matched} ago.`;
  }
}

/** Returns as much of a stream as can be decompressed. A stream has no zero bytes. */
function decompressed(frame, plainBytes) {
  const plain = new Uint8Array(Math.min(plainBytes, PLAIN_BYTES_MAX) + 1);
  try {
    globalThis.fzstd.decompress(frame, plain);
  } catch {
    // The blocks before the error have been written.
  }
  return plain.subarray(0, plain.indexOf(0));
}

/** Returns the output for one input of a batch, as if that input had been the first. */
function outputJson({ indexAt, columns }, body) {
  const part = (start, end) => decoder.decode(body.subarray(start, end));
  if (!columns) return indexAt < body.length ? `${part(0, indexAt)}0${part(indexAt)}` : part(0);
  let at = 0;
  return `{${columns.map(([name, size]) => `${JSON.stringify(name)}:${part(at, at += size)}`)}}`;
}

/** Decodes a vector in base64, which OpenAI's SDKs request by default. */
function vectorTexts(json) {
  const bytes = bytesOf({ base64: BASE64_VECTOR.exec(json)?.[1] ?? "" });
  return isLikelyFloat32(bytes) ? [vectorText(bytes, "FLOAT32")] : [];
}

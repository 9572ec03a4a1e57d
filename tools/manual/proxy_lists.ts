// The lists of the proxy's pages, taken from the values that the proxy itself uses.
import { APIS } from "../../src/proxy/apis/api_table.ts";
import {
  DISGUISED,
  OTHER_INFERENCE,
  SEQUENCED_INFERENCE,
  SERVER_STATE,
} from "../../src/proxy/apis/endpoints.ts";
import { GATEWAY_DIRECTIVES } from "../../src/proxy/apis/gateway_directives.ts";
import { STATEFUL_FIELDS } from "../../src/proxy/apis/request_kind.ts";
import { IGNORED_FIELDS } from "../../src/proxy/keys/hashed_fields.ts";
import { MODEL_DETAILS } from "../../src/proxy/outcomes/request_purpose.ts";
import { SEARCH_FIELDS } from "../../src/proxy/policy/request_doubts.ts";
import { FOLLOWED_FIELDS, FOLLOWED_HEADERS } from "../../src/proxy/recordings/answer_links.ts";
import { ANSWER_HEADERS, REQUEST_HEADERS } from "../../src/proxy/recordings/request_matcher.ts";
import { code } from "./markdown.ts";
import { patternTexts } from "./pattern_texts.ts";

/** By the name of its marker, the function that writes each list. */
export const PROXY_LISTS: Readonly<Record<string, () => string>> = {
  "stateful": statefulFields,
  "ignored-fields": ignoredFields,
  "gateway-directives": gatewayDirectives,
  "allowed-paths": allowedPaths,
};

export const RECORDING_LISTS: typeof PROXY_LISTS = {
  "request-headers": () => list(REQUEST_HEADERS),
  "answer-headers": () => list(ANSWER_HEADERS),
  "followed-urls": () =>
    `- the headers ${list(FOLLOWED_HEADERS)};\n- the fields ${list(FOLLOWED_FIELDS)}.`,
};

const IGNORED_PARTS: Readonly<Record<typeof IGNORED_FIELDS[number], string>> = {
  prompt_cache_key: "with any value",
  keep_alive: "unless it is 0, which makes Ollama unload the model",
  tool_call_id: "and the other random IDs that only pair a tool call with its result",
};

function statefulFields(): string {
  const additions = APIS.flatMap(({ name, generation }) =>
    generation?.stateful ? [` For ${name}, also ${list(generation.stateful)}.`] : []
  );
  return `${list([...STATEFUL_FIELDS, ...SEARCH_FIELDS])}.${additions.join("")}`;
}

function ignoredFields(): string {
  return IGNORED_FIELDS.map((name) => `- ${code(name)}, ${IGNORED_PARTS[name]}`).join("\n");
}

function gatewayDirectives(): string {
  const byEffect = Map.groupBy(GATEWAY_DIRECTIVES, ({ equivalent }) => equivalent);
  const rows = [...byEffect].map(([equivalent, directives]) => {
    const texts = directives.map(({ maker, place, name, value }) =>
      `${maker}'s ${place} ${code(`${name}: ${value}`)}`
    );
    return `| ${code(equivalent)} | ${texts.join(", ")} |`;
  });
  return ["| counts as | in a request |", "|---|---|", ...rows].join("\n");
}

function allowedPaths(): string {
  const inference = [OTHER_INFERENCE, SEQUENCED_INFERENCE, MODEL_DETAILS].flatMap(patternTexts);
  return [
    "| method | the path ends in |",
    "|---|---|",
    `| POST | ${list(inference)} |`,
    `| GET, HEAD | ${list(patternTexts(SERVER_STATE))} |`,
    "",
    `Whatever its ending, a path is refused if it contains one of ${
      list(patternTexts(DISGUISED))
    }.`,
  ].join("\n");
}

/** Sorts and formats names, without the anchors of a pattern. */
function list(names: readonly string[]): string {
  return names.map((name) => name.replace(/^\^|\$$/g, "")).sort().map(code).join(", ");
}

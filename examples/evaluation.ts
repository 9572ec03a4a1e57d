// An evaluation that checks whether summaries keep a fact, with two samples of each.
//
// Run it once against a server with `--proxy-record FOLDER`. With `--proxy-replay FOLDER` it then
// needs no model, so the scoring can change while the answers stay the same. See docs/recordings.md.
import { CHAT_MODEL, explain, fail, openai } from "./clients.ts";

const CASES = [
  { text: "Order 1042 arrived with a cracked screen.", fact: "1042" },
  { text: "The delivery has moved from Monday to Friday.", fact: "Friday" },
  { text: "The card was charged twice, so 35 euros will be refunded.", fact: "35" },
];

const RUNS = CASES.flatMap((each) => ["1", "2"].map((sample) => ({ ...each, sample })));

let passed = 0, savedCalls = 0, savedTokens = 0;
for (const { text, fact, sample } of RUNS) {
  const messages = [{ role: "user" as const, content: `Summarize: ${text}` }];
  const { data, response } = await openai.chat.completions
    .create({ model: CHAT_MODEL, messages }, { headers: { "X-Sample": sample } })
    .withResponse()
    .catch((error) => error.status === 424 ? fail(error.message) : explain(error));
  if (data.choices[0].message.content?.includes(fact)) passed++;
  if (response.headers.get("Cache-Status")?.includes("mayfly; hit")) {
    savedCalls++;
    savedTokens += data.usage?.total_tokens ?? 0;
  }
}

console.log(`Passed ${passed} of ${RUNS.length} samples.`);
console.log(`Saved ${savedCalls} of ${RUNS.length} model calls, and ${savedTokens} tokens.`);

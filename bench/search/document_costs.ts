// The cost of searching for words and tags, and of reading and writing one field of a large JSON
// document.
import { DataDirectory } from "../../tests/support/servers/data_directory.ts";
import { startServer } from "../../tests/support/servers/server.ts";
import { seededRandom } from "../../tests/support/data/synthetic_vectors.ts";
import { MeasuredServer, report } from "./measured_server.ts";

const WORDS_PER_TEXT = 12, VOCABULARY = 50_000;
/** Each rare word and each tag is in this many documents. */
const RARE_DOCUMENTS = 10;
const DOCUMENT_BYTES = 2 ** 20;
/**
 * Many rounds are needed, because each write logs the whole document, and the kernel's cost for
 * that varies fourfold from second to second.
 */
const JSON_ROUNDS = 15;

export async function measureText(rows: number): Promise<void> {
  await using process = await startServer({ workers: 1, flags: ["--maxmemory", "8gb"] });
  using server = await MeasuredServer.connect(process.port);
  const random = seededRandom(1), rareCount = Math.ceil(rows / RARE_DOCUMENTS);
  console.log(`${rows} texts of ${WORDS_PER_TEXT + 1} words, by Zipf's law`);
  await server.ask(..."FT.CREATE i SCHEMA text TEXT tag TAG".split(" "));
  const startUs = server.cpuUs;
  await server.load(0, rows, (row) => {
    const words = Array.from(
      { length: WORDS_PER_TEXT },
      () => `w${Math.floor(VOCABULARY ** random())}`,
    );
    return [[
      "HSET",
      `k${row}`,
      "text",
      `${words.join(" ")} rare${row % rareCount}`,
      "tag",
      `t${row % rareCount}`,
    ]];
  });
  report("HSET", `${((server.cpuUs - startUs) / rows / 1000).toFixed(3)} ms of CPU`);
  report(
    "index memory",
    `${
      (await server.info("i", "total_index_memory_sz_mb") * 2 ** 20 / rows).toFixed(0)
    } bytes a text`,
  );
  const cases = {
    "a rare word": "rare#",
    "a tag": "@tag:{t#}",
    "a rare and the most common word": "w1 rare#",
    "the most common word": "w1",
  };
  for (const [label, query] of Object.entries(cases)) {
    const commands = Array.from({ length: query.includes("#") ? 500 : 2 }, () => {
      return ["FT.SEARCH", "i", query.replace("#", String(Math.floor(random() * rareCount)))];
    });
    if (query === cases["a rare word"]) await server.warmUp(commands);
    report(`FT.SEARCH, ${label}`, `${(await server.costMs(commands)).toFixed(3)} ms of CPU`);
  }
}

export async function measureJson(): Promise<void> {
  using directory = new DataDirectory();
  await using process = await startServer({ workers: 1, flags: directory.flags("interval") });
  using server = await MeasuredServer.connect(process.port);
  const item = (id: number) => ({
    id,
    role: "user",
    score: id / 7,
    tags: ["a", "b"],
    text: "some words ".repeat(4),
  });
  const items = Array.from(
    { length: DOCUMENT_BYTES / JSON.stringify(item(1000)).length },
    (_, id) => item(id),
  );
  const text = JSON.stringify({ first: 1, items, last: 1 });
  console.log(`a JSON document of ${text.length} bytes, with the WAL on`);
  await server.ask("JSON.SET", "j", "$", text);
  await server.warmUp([...Array(4).fill(["JSON.GET", "j", "$.last"]), [
    "JSON.SET",
    "j",
    "$.last",
    "22",
  ]]);
  for (const path of ["$.first", "$.last"]) {
    for (const command of [["JSON.GET", "j", path], ["JSON.SET", "j", path, "22"]]) {
      report(
        `${command[0]} ${path}`,
        `${(await server.costMs(Array(20).fill(command), JSON_ROUNDS)).toFixed(3)} ms of CPU`,
      );
    }
  }
}

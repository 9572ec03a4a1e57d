// suite: long
// The layout of the dashboard's tiles in a browser, with the widest figures at many widths.
import assert from "node:assert/strict";
import { TestBrowser } from "../../support/clients/browser.ts";
import { untilText } from "../../support/clients/dashboard_page.ts";
import { needs } from "../../support/needs.ts";
import { startServer } from "../../support/servers/server.ts";

const FIGURES = ["32 min 36 s", "23 h 59 min", "1000 d 23 h", "≈ 1023 MiB", "≈ 999 ms", "≈ 999M"];
/** These include the narrowest screen for each number of columns. */
const WIDTHS_PX = [320, 390, 761, 1000, 1181, 1300, 1440, 1920];

/** Adds a row of tiles that the server's messages do not overwrite. */
const ADD_TILES = `import("/dashboard/tiles.js").then(({ Tiles }) => {
  const row = Object.assign(document.createElement("dl"), { id: "widest", className: "tiles" });
  document.querySelector("#proxy-tiles").after(row);
  const tiles = ${JSON.stringify(FIGURES)}.map((text, i) => ({
    id: "widest-" + i,
    label: "Figure",
    figure: () => text,
    detail: () => "i".repeat(i * 3) + " in memory, of " + text,
  }));
  new Tiles(row, tiles).show({});
})`;

/** Returns the figures that have a line break, or that leave their tile. */
const BROKEN_FIGURES = `[...document.querySelectorAll("#widest dd > div")].flatMap((box) => {
  const figure = box.closest(".tile").querySelector(".figure").textContent;
  const range = document.createRange();
  const texts = document.createTreeWalker(box, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const start = texts.currentNode.data.indexOf(figure);
    if (start < 0) continue;
    range.setStart(texts.currentNode, start);
    range.setEnd(texts.currentNode, start + figure.length);
  }
  const lines = range.getClientRects();
  const fits = lines.length === 1 && lines[0].right <= box.getBoundingClientRect().right + 1;
  return fits ? [] : [box.className + ": " + figure];
})`;

Deno.test("a tile keeps each figure and its unit on one line", needs("chromium"), async () => {
  await using server = await startServer({ workers: 1 });
  await using browser = await TestBrowser.start();
  const { page, errors } = await browser.open(`http://127.0.0.1:${server.httpPort}/`);
  await untilText(page.locator("#tile-keys .figure"), /^0$/);
  await page.evaluate(ADD_TILES);
  assert.deepEqual(await page.locator("#widest .figure").allTextContents(), FIGURES);
  const broken: string[] = [];
  for (const width of WIDTHS_PX) {
    await page.setViewportSize({ width, height: 900 });
    const figures: string[] = await page.evaluate(BROKEN_FIGURES);
    broken.push(...figures.map((figure) => `${width} px, ${figure}`));
  }
  assert.deepEqual(broken, []);
  assert.deepEqual(errors, []);
});

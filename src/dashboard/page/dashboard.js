// The entry point: creates the pages, passes the feed's messages to them and shows the connection
// state.
import { chartList } from "./chart_list.js";
import { TimeChart } from "./charts.js";
import { ConsolePage } from "./console_page.js";
import { setText } from "./dom.js";
import { FeedClient } from "./feed_client.js";
import { InferencePage } from "./inference_page.js";
import { KeyApi } from "./key_api.js";
import { KeyBrowser } from "./key_browser.js";
import { Navigation } from "./navigation.js";
import { durationText } from "./number_texts.js";
import { PasswordDialog } from "./password_dialog.js";
import { SampleColumns } from "./sample_columns.js";
import { ServerTables } from "./server_tables.js";
import { DISK_TILES, OVERVIEW_TILES, PROXY_TILES, Tiles } from "./tiles.js";
import { upstreamNotice } from "./upstream_notice.js";

const WINDOWS_S = [60, 300, 900];
const SOCKET_URL = `${location.protocol === "https:" ? "wss" : "ws"}://${location.host}/ws`;
const byId = (id) => document.getElementById(id);

const state = {
  facts: null,
  /**
   * The pages by name, once the first message has arrived. A page may have `samples`, `charts` and
   * `activate()`.
   */
  pages: {},
  /** The time range of the charts in seconds, or null until the user chooses one. */
  windowS: null,
  notReadyReason: null,
  isLost: false,
  frame: 0,
};
const tiles = new Tiles(byId("tiles"), OVERVIEW_TILES);
/** The disk cache's tiles, or null if the server has no disk cache. */
let diskTiles = null;
let proxyTiles = null;
const tables = new ServerTables({
  nodes: byId("nodes"),
  workers: byId("workers"),
  shards: byId("shards"),
  slow: byId("slow"),
  parameters: byId("parameters"),
});
const client = new FeedClient(SOCKET_URL, {
  lastAtMs: () => state.pages.overview?.samples.lastAtMs ?? 0,
  onState,
  onMessage,
  onLoginNeeded(reason) {
    byId("lamp").className = "lamp";
    byId("state").textContent = "login required";
    passwordDialog.ask(reason);
  },
});
const passwordDialog = new PasswordDialog(byId("password"), (given) => client.logIn(given));
const navigation = new Navigation(byId("navigation"), (name) => {
  byId("window").hidden = name !== "overview" && name !== "inference";
  state.pages[name]?.activate?.();
  drawCharts();
});

for (const radio of document.querySelectorAll("input[name=window]")) {
  radio.addEventListener("click", () => {
    state.windowS = Number(radio.value);
    drawCharts();
  });
}
byId("moment").addEventListener("input", () => {
  for (const chart of state.pages.overview?.charts ?? []) {
    chart.point(-Number(byId("moment").value));
  }
  showMoment();
});
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
  for (const { charts = [] } of Object.values(state.pages)) charts.forEach((it) => it.repaint());
  drawCharts();
});
document.addEventListener("visibilitychange", drawCharts);
navigation.update();
client.connect();

function onMessage({ facts, samples, now, slow, parameters }) {
  if (facts !== undefined) onFacts(facts);
  if (now === undefined) return;
  const { overview, inference } = state.pages;
  overview.samples.append(samples);
  tiles.show({ now, last: (field) => overview.samples.last(field) });
  byId("disk-tiles").hidden = now.disk === undefined;
  if (now.disk !== undefined) {
    (diskTiles ??= new Tiles(byId("disk-tiles"), DISK_TILES)).show(now.disk);
  }
  if (now.proxy !== undefined) showProxy(overview.samples, now);
  tables.show({ now, slow, parameters });
  inference.show(now);
  drawCharts();
  const { version, workerCount, startedAtMs } = state.facts;
  const workers = workerCount === 1 ? "1 worker" : `${workerCount} workers`;
  const uptime = durationText((now.atMs - startedAtMs) / 1000);
  byId("facts").textContent = `${version} · ${workers} · up ${uptime}`;
  state.notReadyReason = now.notReadyReason;
  showBanner();
}

function showProxy(samples, now) {
  const { lines, isFailing } = upstreamNotice(samples, now.routes);
  byId("proxy-tiles").hidden = false;
  proxyTiles ??= new Tiles(byId("proxy-tiles"), PROXY_TILES);
  proxyTiles.show({ now, recent: (...fields) => samples.recentCount(...fields) });
  for (const notice of document.querySelectorAll(".upstream-notice")) {
    notice.hidden = lines.length === 0;
    notice.classList.toggle("failing", isFailing);
    setText(notice, lines.join("\n"));
  }
}

/**
 * Handles the first message of each connection. The charts keep their samples across reconnects.
 */
function onFacts(facts) {
  const before = state.facts;
  state.facts = facts;
  if (before !== null) {
    // The server was restarted with another version or other flags.
    const differs = (name) => JSON.stringify(before[name]) !== JSON.stringify(facts[name]);
    if (["version", "isReadOnly", "upstreams"].some(differs)) location.reload();
    return;
  }
  const credentials = () => client.credentials, { isReadOnly } = facts;
  const samples = new SampleColumns(facts.samplesMax, facts.families.length);
  state.pages = {
    overview: {
      samples,
      charts: chartList(facts).map((spec) => new TimeChart(byId("charts"), spec)),
    },
    inference: new InferencePage(byId("page-inference"), samples, facts),
    keys: facts.hasKeyBrowser ? new KeyBrowser(byId("page-keys"), new KeyApi(credentials)) : {},
    console: new ConsolePage(byId("page-console"), { url: SOCKET_URL, credentials, isReadOnly }),
  };
  for (const name of ["keys", "console"]) byId(`page-${name}`).inert = false;
  if (facts.hasKeyBrowser) navigation.update();
  else navigation.remove("keys");
}

/** Draws at most once per frame. */
function drawCharts() {
  cancelAnimationFrame(state.frame);
  state.frame = requestAnimationFrame(() => {
    const { samples, charts } = state.pages[navigation.current] ?? {};
    if (document.hidden || samples === undefined || samples.times.length === 0) return;
    // By default, the shortest window that shows all samples.
    const spanS = samples.times.at(-1) - samples.times[0];
    const windowS = state.windowS ?? WINDOWS_S.find((each) => each >= spanS) ?? WINDOWS_S.at(-1);
    document.querySelector(`input[name=window][value="${windowS}"]`).checked = true;
    for (const chart of charts) chart.show(samples, windowS);
    if (navigation.current === "inference") return state.pages.inference.showPeriod(windowS);
    byId("moment").min = String(-windowS);
    showMoment();
  });
}

/** Labels the slider, which selects an earlier sample without a mouse. */
function showMoment() {
  const input = byId("moment"), ago = -Number(input.value);
  const text = ago === 0 ? "now" : `${durationText(ago)} ago`;
  setText(byId("moment-text"), text);
  if (input.ariaValueText !== text) input.ariaValueText = text;
}

function onState(name) {
  state.isLost = name === "lost";
  byId("lamp").className = `lamp ${name}`;
  byId("state").textContent = state.isLost ? "reconnecting" : "live";
  showBanner();
}

function showBanner() {
  const { isLost, notReadyReason } = state;
  const notReady = notReadyReason === null ? "" : `The server is not ready: ${notReadyReason}.`;
  setText(
    byId("banner"),
    isLost ? "Cannot reach the server. Reconnecting; the figures are the last received." : notReady,
  );
}

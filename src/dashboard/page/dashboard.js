// The entry point: creates the pages, passes the feed's messages to them and shows the connection
// state.
import { chartList } from "./chart_list.js";
import { TimeChart } from "./charts.js";
import { DataTable } from "./data_table.js";
import { setText, setTextWithUnits, showNotice } from "./dom.js";
import { FeedClient } from "./feed_client.js";
import { InferencePage } from "./inference_page.js";
import { largestFirst, STORED } from "./inference_tables.js";
import { memoryNotice } from "./memory_notice.js";
import { Navigation } from "./navigation.js";
import { nodeNotice } from "./node_health.js";
import { durationText } from "./number_texts.js";
import { PageHistory } from "./page_history.js";
import { PasswordDialog } from "./password_dialog.js";
import { RestartNotice } from "./restart_notice.js";
import { ServerTables } from "./server_tables.js";
import { DISK_TILES, OVERVIEW_TILES, PROXY_TILES, Tiles } from "./tiles.js";
import { upstreamNotice } from "./upstream_notice.js";
import { UserAccess } from "./user_access.js";
import { createUserPages } from "./user_pages.js";

const SOCKET_URL = `${location.protocol === "https:" ? "wss" : "ws"}://${location.host}/ws`;
const CONNECTION_TEXTS = { live: "live", lost: "reconnecting", login: "login required" };
const TICK_MS = 1000;
/** The item of `sessionStorage` that carries the reason for a login across a reload. */
const LOGIN_REASON = "loginReason";
const byId = (id) => document.getElementById(id);

const state = {
  facts: null,
  /** The user whose data the document holds, or null. */
  user: null,
  /**
   * The pages by name, once the first message has arrived. A page may have `charts`;
   * `activate()`, which is called when it comes into view; and `tick()`, which is called every
   * second while it is in view.
   */
  pages: {},
  history: null,
  /** The chosen time range in seconds, or null. The choice may precede the first message. */
  rangeS: null,
  notReadyReason: null,
  /** A key of CONNECTION_TEXTS, or null before the first connection. */
  connection: null,
  /** Whether requests may have failed since the server was last ready. */
  wasUnavailable: false,
  frame: 0,
};
const tiles = new Tiles(byId("tiles"), OVERVIEW_TILES);
const stored = new DataTable(byId("stored"), STORED);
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
  known: () => state.history?.known ?? {},
  onState,
  onMessage,
  onLoginNeeded(reason) {
    if (state.user !== null) return forgetUser(reason);
    onState("login");
    document.body.classList.add("locked");
    passwordDialog.ask(reason || (sessionStorage.getItem(LOGIN_REASON) ?? ""));
    sessionStorage.removeItem(LOGIN_REASON);
  },
});
const passwordDialog = new PasswordDialog(byId("password"), (login) => client.logIn(login));
const access = new UserAccess(() => client.credentials);
const restartNotice = new RestartNotice(byId("restart"));
const navigation = new Navigation(byId("navigation"), (name) => {
  byId("window").hidden = name !== "overview" && name !== "inference";
  state.pages[name]?.activate?.();
  drawCharts();
});

for (const radio of document.querySelectorAll("input[name=window]")) {
  radio.addEventListener("click", () => {
    state.rangeS = Number(radio.value);
    if (state.history?.choose(state.rangeS)) client.subscribe();
    byId("moment").value = "0";
    pointAtMoment();
    drawCharts();
  });
}
byId("moment").addEventListener("input", pointAtMoment);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
  for (const { charts = [] } of Object.values(state.pages)) charts.forEach((it) => it.repaint());
  drawCharts();
});
document.addEventListener("visibilitychange", () => document.hidden || navigation.update());
byId("log-out").addEventListener("click", () => {
  if (state.pages.keys?.mayDiscard() ?? true) forgetUser("");
});
addEventListener("beforeunload", warnOfEdit);
setInterval(() => {
  if (!document.hidden && state.connection === "live") state.pages[navigation.current]?.tick?.();
}, TICK_MS);
navigation.update();
client.connect();

function warnOfEdit(event) {
  if (state.pages.keys?.hasEdit) event.preventDefault();
}

/** Reloads the document, whose memory alone has the password and the user's data. */
function forgetUser(loginReason) {
  document.body.classList.add("locked");
  sessionStorage.setItem(LOGIN_REASON, loginReason);
  removeEventListener("beforeunload", warnOfEdit);
  history.replaceState(null, "", `#/${navigation.current}`);
  location.reload();
}

function onMessage(message) {
  const { facts, writes, now, slow, parameters } = message;
  if (facts !== undefined) onFacts(facts, writes);
  // A new connection, because messages on their way would precede the refetched samples.
  if (!state.history.add(message)) return client.connect();
  drawCharts();
  if (now === undefined) return;
  const { seconds } = state.history;
  const figures = {
    now,
    last: (field) => seconds.last(field),
    recent: (...fields) => seconds.recentCount(...fields),
  };
  tiles.show(figures);
  stored.show(largestFirst(now.namespaces));
  byId("disk-tiles").hidden = now.disk === undefined;
  if (now.disk !== undefined) {
    (diskTiles ??= new Tiles(byId("disk-tiles"), DISK_TILES)).show(now.disk);
  }
  if (now.proxy !== undefined) showProxy(seconds, figures);
  showNotices(".node-notice", nodeNotice(now.nodes ?? []));
  showNotice(byId("memory-notice"), memoryNotice(seconds, now.memory));
  restartNotice.show(state.facts, now);
  tables.show({ now, slow, parameters });
  state.pages.inference.show(now);
  const { version, workerCount, startedAtMs } = state.facts;
  const workers = workerCount === 1 ? "1 worker" : `${workerCount} workers`;
  const uptime = durationText((now.atMs - startedAtMs) / 1000);
  setTextWithUnits(byId("facts"), `${version} · ${workers} · up ${uptime}`);
  state.notReadyReason = now.notReadyReason;
  const isReady = now.notReadyReason === null;
  if (isReady && state.wasUnavailable) {
    for (const page of Object.values(state.pages)) page.refresh?.();
  }
  state.wasUnavailable = !isReady;
  showBanner();
}

function showProxy(samples, figures) {
  byId("proxy-tiles").hidden = false;
  proxyTiles ??= new Tiles(byId("proxy-tiles"), PROXY_TILES);
  proxyTiles.show(figures);
  showNotices(".upstream-notice", upstreamNotice(samples, figures.now.routes));
}

function showNotices(selector, content) {
  for (const notice of document.querySelectorAll(selector)) showNotice(notice, content);
}

/**
 * Handles the first message of each connection. The charts keep their samples across reconnects.
 */
function onFacts(facts, writes) {
  const before = state.facts;
  state.facts = facts;
  access.reset(writes);
  if (before === null) return createPages(facts);
  if (client.user !== state.user) return forgetUser("");
  // The server may have been restarted with another version or other flags.
  const differs = (name) => JSON.stringify(before[name]) !== JSON.stringify(facts[name]);
  if (["version", "isReadOnly", "upstreams"].some(differs)) location.reload();
  byId("account").hidden = client.credentials === null;
}

function createPages(facts) {
  state.user = client.user;
  byId("account").hidden = client.credentials === null;
  setText(byId("user"), client.user);
  document.body.classList.remove("locked");
  state.history = new PageHistory(facts);
  if (state.history.choose(state.rangeS)) client.subscribe();
  state.pages = {
    overview: { charts: chartList(facts).map((spec) => new TimeChart(byId("charts"), spec)) },
    inference: new InferencePage(byId("page-inference"), state.history.seconds, facts),
    ...createUserPages(access, SOCKET_URL, facts),
  };
  if (facts.hasKeyBrowser) navigation.update();
  else navigation.remove("keys");
}

/** Draws at most once per frame. */
function drawCharts() {
  cancelAnimationFrame(state.frame);
  state.frame = requestAnimationFrame(() => {
    const page = state.pages[navigation.current];
    if (document.hidden || page?.charts === undefined) return;
    const { samples, windowS, rangeS, note } = state.history.view();
    if (samples.times.length === 0) return;
    document.querySelector(`input[name=window][value="${rangeS}"]`).checked = true;
    for (const each of document.querySelectorAll(".range-note")) setText(each, note);
    for (const chart of page.charts) chart.show(samples, windowS);
    if (navigation.current === "inference") return page.showPeriod(samples, windowS);
    byId("moment").min = String(-windowS);
    byId("moment").step = String(samples.stepS);
    showMoment();
  });
}

function pointAtMoment() {
  for (const chart of state.pages.overview?.charts ?? []) {
    chart.point(-Number(byId("moment").value));
  }
  showMoment();
}

/** Labels the slider, which selects an earlier sample without a mouse. */
function showMoment() {
  const input = byId("moment"), ago = -Number(input.value);
  const text = ago === 0 ? "now" : `${durationText(ago)} ago`;
  setText(byId("moment-text"), text);
  if (input.ariaValueText !== text) input.ariaValueText = text;
}

function onState(name) {
  state.connection = name;
  if (name === "live") passwordDialog.close();
  state.wasUnavailable ||= name !== "live" && state.facts !== null;
  byId("lamp").className = `lamp ${name}`;
  byId("state").textContent = CONNECTION_TEXTS[name];
  showBanner();
}

function showBanner() {
  const { connection, notReadyReason } = state;
  const isLost = connection === "lost";
  const notReady = notReadyReason === null ? "" : `The server is not ready: ${notReadyReason}.`;
  setText(
    byId("banner"),
    isLost ? "Cannot reach the server. Reconnecting; the figures are the last received." : notReady,
  );
}

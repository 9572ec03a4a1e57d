// The dashboard's files, embedded as text.
import fzstd from "fzstd" with { type: "text" };
import uplotStyle from "uplot/dist/uPlot.min.css" with { type: "text" };
import uplotScript from "uplot/dist/uPlot.iife.min.js" with { type: "text" };
import page from "./page/dashboard.html" with { type: "text" };
import style from "./page/dashboard.css" with { type: "text" };
import icon from "./page/icon.svg" with { type: "text" };
import consoleStyle from "./page/console.css" with { type: "text" };
import keysStyle from "./page/keys.css" with { type: "text" };
import tablesStyle from "./page/tables.css" with { type: "text" };
import answerText from "./page/answer_text.js" with { type: "text" };
import chartList from "./page/chart_list.js" with { type: "text" };
import charts from "./page/charts.js" with { type: "text" };
import collectionCells from "./page/collection_cells.js" with { type: "text" };
import collectionPages from "./page/collection_pages.js" with { type: "text" };
import collectionView from "./page/collection_view.js" with { type: "text" };
import commandCatalog from "./page/command_catalog.js" with { type: "text" };
import commandClient from "./page/command_client.js" with { type: "text" };
import commandLine from "./page/command_line.js" with { type: "text" };
import consoleHelp from "./page/console_help.js" with { type: "text" };
import consolePage from "./page/console_page.js" with { type: "text" };
import consoleSession from "./page/console_session.js" with { type: "text" };
import consoleState from "./page/console_state.js" with { type: "text" };
import dashboard from "./page/dashboard.js" with { type: "text" };
import dataTable from "./page/data_table.js" with { type: "text" };
import dom from "./page/dom.js" with { type: "text" };
import exactText from "./page/exact_text.js" with { type: "text" };
import feedClient from "./page/feed_client.js" with { type: "text" };
import fieldEditor from "./page/field_editor.js" with { type: "text" };
import hashPages from "./page/hash_pages.js" with { type: "text" };
import heatMap from "./page/heat_map.js" with { type: "text" };
import inferenceTables from "./page/inference_tables.js" with { type: "text" };
import inferencePage from "./page/inference_page.js" with { type: "text" };
import keyApi from "./page/key_api.js" with { type: "text" };
import keyBrowser from "./page/key_browser.js" with { type: "text" };
import keyList from "./page/key_list.js" with { type: "text" };
import keyPanel from "./page/key_panel.js" with { type: "text" };
import keyTexts from "./page/key_texts.js" with { type: "text" };
import keyTree from "./page/key_tree.js" with { type: "text" };
import memoryNotice from "./page/memory_notice.js" with { type: "text" };
import modelCalls from "./page/model_calls.js" with { type: "text" };
import navigation from "./page/navigation.js" with { type: "text" };
import nodeHealth from "./page/node_health.js" with { type: "text" };
import numberTexts from "./page/number_texts.js" with { type: "text" };
import pageHistory from "./page/page_history.js" with { type: "text" };
import passwordDialog from "./page/password_dialog.js" with { type: "text" };
import prefixTree from "./page/prefix_tree.js" with { type: "text" };
import decimalWords from "./page/decimal_words.js" with { type: "text" };
import proxyEntry from "./page/proxy_entry.js" with { type: "text" };
import queryRates from "./page/query_rates.js" with { type: "text" };
import readSchedule from "./page/read_schedule.js" with { type: "text" };
import replyTexts from "./page/reply_texts.js" with { type: "text" };
import restartNotice from "./page/restart_notice.js" with { type: "text" };
import sampleColumns from "./page/sample_columns.js" with { type: "text" };
import scanPages from "./page/scan_pages.js" with { type: "text" };
import serverTables from "./page/server_tables.js" with { type: "text" };
import sortHeaders from "./page/sort_headers.js" with { type: "text" };
import tableLookup from "./page/table_lookup.js" with { type: "text" };
import tableReader from "./page/table_reader.js" with { type: "text" };
import tableStatus from "./page/table_status.js" with { type: "text" };
import tablesPage from "./page/tables_page.js" with { type: "text" };
import tiles from "./page/tiles.js" with { type: "text" };
import upstreamNotice from "./page/upstream_notice.js" with { type: "text" };
import timeMarks from "./page/time_marks.js" with { type: "text" };
import userAccess from "./page/user_access.js" with { type: "text" };
import userPages from "./page/user_pages.js" with { type: "text" };
import valueTexts from "./page/value_texts.js" with { type: "text" };
import vectors from "./page/vectors.js" with { type: "text" };

const SCRIPT = "text/javascript; charset=utf-8";
const STYLE = "text/css; charset=utf-8";

/** Content type and text by path. */
export const DASHBOARD_FILES: Readonly<Record<string, readonly [type: string, text: string]>> = {
  "/": ["text/html; charset=utf-8", page],
  "/dashboard/dashboard.css": [STYLE, style],
  "/dashboard/icon.svg": ["image/svg+xml", icon],
  "/dashboard/uplot.css": [STYLE, uplotStyle],
  "/dashboard/uplot.js": [SCRIPT, uplotScript],
  // A global like uPlot, because the page's modules cannot import a package by its name.
  "/dashboard/fzstd.js": [SCRIPT, `${fzstd}\nglobalThis.fzstd = { decompress };`],
  "/dashboard/console.css": [STYLE, consoleStyle],
  "/dashboard/keys.css": [STYLE, keysStyle],
  "/dashboard/tables.css": [STYLE, tablesStyle],
  "/dashboard/answer_text.js": [SCRIPT, answerText],
  "/dashboard/chart_list.js": [SCRIPT, chartList],
  "/dashboard/charts.js": [SCRIPT, charts],
  "/dashboard/collection_cells.js": [SCRIPT, collectionCells],
  "/dashboard/collection_pages.js": [SCRIPT, collectionPages],
  "/dashboard/collection_view.js": [SCRIPT, collectionView],
  "/dashboard/command_catalog.js": [SCRIPT, commandCatalog],
  "/dashboard/command_client.js": [SCRIPT, commandClient],
  "/dashboard/command_line.js": [SCRIPT, commandLine],
  "/dashboard/console_help.js": [SCRIPT, consoleHelp],
  "/dashboard/console_page.js": [SCRIPT, consolePage],
  "/dashboard/console_session.js": [SCRIPT, consoleSession],
  "/dashboard/console_state.js": [SCRIPT, consoleState],
  "/dashboard/dashboard.js": [SCRIPT, dashboard],
  "/dashboard/data_table.js": [SCRIPT, dataTable],
  "/dashboard/dom.js": [SCRIPT, dom],
  "/dashboard/exact_text.js": [SCRIPT, exactText],
  "/dashboard/feed_client.js": [SCRIPT, feedClient],
  "/dashboard/field_editor.js": [SCRIPT, fieldEditor],
  "/dashboard/hash_pages.js": [SCRIPT, hashPages],
  "/dashboard/heat_map.js": [SCRIPT, heatMap],
  "/dashboard/inference_tables.js": [SCRIPT, inferenceTables],
  "/dashboard/inference_page.js": [SCRIPT, inferencePage],
  "/dashboard/key_api.js": [SCRIPT, keyApi],
  "/dashboard/key_browser.js": [SCRIPT, keyBrowser],
  "/dashboard/key_list.js": [SCRIPT, keyList],
  "/dashboard/key_panel.js": [SCRIPT, keyPanel],
  "/dashboard/key_texts.js": [SCRIPT, keyTexts],
  "/dashboard/key_tree.js": [SCRIPT, keyTree],
  "/dashboard/memory_notice.js": [SCRIPT, memoryNotice],
  "/dashboard/model_calls.js": [SCRIPT, modelCalls],
  "/dashboard/navigation.js": [SCRIPT, navigation],
  "/dashboard/node_health.js": [SCRIPT, nodeHealth],
  "/dashboard/number_texts.js": [SCRIPT, numberTexts],
  "/dashboard/page_history.js": [SCRIPT, pageHistory],
  "/dashboard/password_dialog.js": [SCRIPT, passwordDialog],
  "/dashboard/prefix_tree.js": [SCRIPT, prefixTree],
  "/dashboard/decimal_words.js": [SCRIPT, decimalWords],
  "/dashboard/proxy_entry.js": [SCRIPT, proxyEntry],
  "/dashboard/query_rates.js": [SCRIPT, queryRates],
  "/dashboard/read_schedule.js": [SCRIPT, readSchedule],
  "/dashboard/reply_texts.js": [SCRIPT, replyTexts],
  "/dashboard/restart_notice.js": [SCRIPT, restartNotice],
  "/dashboard/sample_columns.js": [SCRIPT, sampleColumns],
  "/dashboard/scan_pages.js": [SCRIPT, scanPages],
  "/dashboard/server_tables.js": [SCRIPT, serverTables],
  "/dashboard/sort_headers.js": [SCRIPT, sortHeaders],
  "/dashboard/table_lookup.js": [SCRIPT, tableLookup],
  "/dashboard/table_reader.js": [SCRIPT, tableReader],
  "/dashboard/table_status.js": [SCRIPT, tableStatus],
  "/dashboard/tables_page.js": [SCRIPT, tablesPage],
  "/dashboard/tiles.js": [SCRIPT, tiles],
  "/dashboard/upstream_notice.js": [SCRIPT, upstreamNotice],
  "/dashboard/time_marks.js": [SCRIPT, timeMarks],
  "/dashboard/user_access.js": [SCRIPT, userAccess],
  "/dashboard/user_pages.js": [SCRIPT, userPages],
  "/dashboard/value_texts.js": [SCRIPT, valueTexts],
  "/dashboard/vectors.js": [SCRIPT, vectors],
};

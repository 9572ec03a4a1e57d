// The pages that run commands as the logged-in user, and so hold that user's data.
//
// Each user gets new objects and new elements, so neither a leftover nor a late reply can show.
import { CommandClient } from "./command_client.js";
import { ConsolePage } from "./console_page.js";
import { KeyApi } from "./key_api.js";
import { KeyBrowser } from "./key_browser.js";
import { TablesPage } from "./tables_page.js";

const NAMES = ["tables", "keys", "console"];

export class UserPages {
  /** The pages by name. Keys is missing if the server has no key browser. */
  pages = {};
  #user = null;
  #client;
  #url;
  /** Each page's element as the document had it. */
  #templates = new Map(NAMES.map((name) => [name, rootOf(name).cloneNode(true)]));

  /** Takes the `FeedClient`, and the URL of its WebSocket. */
  constructor(client, url) {
    this.#client = client;
    this.#url = url;
    addEventListener("beforeunload", (event) => this.pages.keys?.hasEdit && event.preventDefault());
  }

  /** Creates the pages, unless the current user already has them. Returns whether it has done so. */
  update(facts) {
    if (this.#user === this.#client.user) return false;
    this.#user = this.#client.user;
    this.pages.console?.restart();
    for (const [name, template] of this.#templates) {
      rootOf(name).replaceWith(Object.assign(template.cloneNode(true), { inert: false }));
    }
    const credentials = () => this.#client.credentials;
    const { hasKeyBrowser, isReadOnly } = facts;
    this.pages = {
      tables: new TablesPage(rootOf("tables"), () => new CommandClient(credentials)),
      ...hasKeyBrowser && { keys: new KeyBrowser(rootOf("keys"), new KeyApi(credentials), facts) },
      console: new ConsolePage(rootOf("console"), { url: this.#url, credentials, isReadOnly }),
    };
    return true;
  }
}

function rootOf(name) {
  return document.getElementById(`page-${name}`);
}

// The pages that run commands as the logged-in user, and so hold that user's data.
import { CommandClient } from "./command_client.js";
import { ConsolePage } from "./console_page.js";
import { KeyApi } from "./key_api.js";
import { KeyBrowser } from "./key_browser.js";
import { TablesPage } from "./tables_page.js";

/**
 * Returns the pages by name. Takes the `UserAccess`, the URL of the WebSocket and the feed's facts.
 * Keys is missing if the server has no key browser.
 */
export function createUserPages(access, url, facts) {
  const { hasKeyBrowser, isReadOnly } = facts;
  const { credentials } = access;
  return {
    tables: new TablesPage(enabledRoot("tables"), () => new CommandClient(access)),
    ...hasKeyBrowser && { keys: new KeyBrowser(enabledRoot("keys"), new KeyApi(access), facts) },
    console: new ConsolePage(enabledRoot("console"), { url, credentials, isReadOnly }),
  };
}

function enabledRoot(name) {
  return Object.assign(document.getElementById(`page-${name}`), { inert: false });
}

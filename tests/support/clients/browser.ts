// A real browser for tests: the Chromium that `needs("chromium")` finds, with pages that record
// their requests and errors.
import { type Browser, chromium, type Page } from "playwright-core";
import { findProgram } from "../needs.ts";

/** Generous, because the machine may be busy. */
const WAIT_MS = 20_000;

export interface PageOptions {
  readonly widthPx?: number;
  readonly scheme?: "light" | "dark";
}

/** A page with its recorded errors and requests. */
export interface WatchedPage {
  readonly page: Page;
  /** Console errors and uncaught exceptions. Consume them with `splice(0)`. */
  readonly errors: string[];
  /** The requested URLs, including WebSockets. */
  readonly addresses: string[];
}

/** Use with `await using`. */
export class TestBrowser {
  readonly #browser: Browser;

  private constructor(browser: Browser) {
    this.#browser = browser;
  }

  static async start(): Promise<TestBrowser> {
    return new TestBrowser(
      await chromium.launch({
        executablePath: findProgram("chromium")!,
        // Chromium's sandbox is unavailable to root in a container, and the pages are trusted.
        args: ["--no-sandbox", "--disable-dev-shm-usage"],
        timeout: WAIT_MS,
      }),
    );
  }

  async open(url: string, options: PageOptions = {}): Promise<WatchedPage> {
    const { widthPx = 1440, scheme = "light" } = options;
    const page = await this.#browser.newPage({
      viewport: { width: widthPx, height: 900 },
      colorScheme: scheme,
    });
    page.setDefaultTimeout(WAIT_MS);
    const errors: string[] = [], addresses: string[] = [];
    page.on("console", (message) => {
      if (message.type() === "error" || message.type() === "warning") errors.push(message.text());
    });
    page.on("pageerror", (error) => errors.push(error.stack ?? error.message));
    page.on("request", (request) => addresses.push(request.url()));
    page.on("websocket", (socket) => addresses.push(socket.url()));
    await page.goto(url);
    return { page, errors, addresses };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#browser.close();
  }
}

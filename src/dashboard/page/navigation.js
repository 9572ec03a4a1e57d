// Shows the page that the URL's fragment names, such as `#/keys`. A query after it is the page's own.

export class Navigation {
  /** The name of the visible page. */
  current = "overview";
  #links;
  #onChange;

  constructor(nav, onChange) {
    this.#links = [...nav.querySelectorAll("a")];
    this.#onChange = onChange;
    addEventListener("hashchange", () => this.update());
  }

  /** Removes a page from the navigation. */
  remove(name) {
    this.#links.find((link) => nameOf(link) === name).hidden = true;
    if (this.current === name) this.current = "overview";
    this.update();
  }

  update() {
    const hash = location.hash.split("?")[0] || "#/overview";
    // Other fragments, such as the skip link's, keep the current page.
    const chosen = this.#links.find((link) => !link.hidden && link.hash === hash);
    if (chosen !== undefined && nameOf(chosen) !== this.current) {
      this.current = nameOf(chosen);
      scrollTo(0, 0);
    }
    for (const link of this.#links) {
      const isCurrent = nameOf(link) === this.current;
      document.getElementById(`page-${nameOf(link)}`).hidden = !isCurrent;
      link.ariaCurrent = isCurrent ? "page" : null;
      if (isCurrent) document.title = `${link.textContent} · mayfly`;
    }
    this.#onChange(this.current);
  }
}

function nameOf(link) {
  return link.hash.slice("#/".length);
}

// The login dialog.

export class PasswordDialog {
  #dialog;
  #password;
  #message;
  #isAsking = false;

  /** Calls `onLogin({user, password})` with what the user enters. */
  constructor(dialog, onLogin) {
    this.#dialog = dialog;
    this.#password = dialog.querySelector("#password-text");
    this.#message = dialog.querySelector("[role=alert]");
    // A page cannot cancel a second Escape.
    dialog.addEventListener("close", () => this.#isAsking && this.ask(this.#message.textContent));
    dialog.querySelector("form").addEventListener("submit", (event) => {
      event.preventDefault();
      const user = dialog.querySelector("#password-user").value || "default";
      const password = this.#password.value;
      this.close();
      onLogin({ user, password });
    });
  }

  /** `reason` says why the last attempt failed; "" at first. */
  ask(reason) {
    this.#isAsking = true;
    this.#message.textContent = reason;
    if (!this.#dialog.open) this.#dialog.showModal();
    this.#password.focus();
  }

  close() {
    this.#password.value = "";
    this.#isAsking = false;
    this.#dialog.close();
  }
}

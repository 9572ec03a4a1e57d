// The login dialog.

export class PasswordDialog {
  #dialog;
  #password;
  #message;

  /** Calls `onLogin({user, password})` with what the user enters. */
  constructor(dialog, onLogin) {
    this.#dialog = dialog;
    this.#password = dialog.querySelector("#password-text");
    this.#message = dialog.querySelector("[role=alert]");
    dialog.addEventListener("cancel", (event) => event.preventDefault());
    dialog.querySelector("form").addEventListener("submit", (event) => {
      event.preventDefault();
      const user = dialog.querySelector("#password-user").value || "default";
      const password = this.#password.value;
      if (password === "") return;
      this.#password.value = "";
      this.#dialog.close();
      onLogin({ user, password });
    });
  }

  /** `reason` says why the last attempt failed; "" at first. */
  ask(reason) {
    this.#message.textContent = reason;
    if (!this.#dialog.open) this.#dialog.showModal();
    this.#password.focus();
  }
}

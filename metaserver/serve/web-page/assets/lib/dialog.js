// Dialogs with a form, and short messages.

import { byId, div, fill, h, span } from "./dom.js";
import { exactTime, reason } from "./format.js";
import { iconButton } from "./widgets.js";

/** @import { Child } from "./dom.js" */

const TOAST_MS = 10000;
const MAX_TOASTS = 3;

/** @param {string} value @param {Record<string, string | boolean>} attributes */
export const input = (value, attributes = {}) =>
  h("input", { value, spellcheck: "false", autocapitalize: "off", ...attributes });

/** `Date.parse` reads its value, which is in the visitor's zone. @param {number} [ms] */
export const timeInput = (ms) =>
  input(ms ? exactTime(ms) : "", { type: "datetime-local", step: "1", max: "9999-01-01T00:00" });

/** @param {string} label @param {HTMLElement} control */
export const field = (label, control, hint = "") =>
  div("field", h("label", {}, span("", label), control), hint && h("small", {}, hint));

/** Shows a form until `submit` succeeds or the visitor cancels. Returns whether it succeeded.
 * @param {string} title @param {Child[]} content @param {Child} verb
 * @param {(cancel: Element) => unknown} submit @returns {Promise<boolean>} */
export function ask(title, content, verb, submit, classes = "primary") {
  const problem = h("p", { class: "problem", role: "alert" });
  const confirm = h("button", { class: classes }, verb);
  const cancel = h("button", { type: "button", onclick: () => dialog.close() }, "Cancel");
  let outcome = Promise.resolve(false);
  async function attempt() {
    confirm.ariaDisabled = "true";
    // A change that was sent cannot be called back.
    fill(cancel, "Hide");
    fill(problem);
    try {
      await submit(cancel);
      dialog.close();
      return true;
    } catch (error) {
      if (dialog.open) fill(problem, reason(error));
      else complain(error);
      return false;
    } finally {
      confirm.ariaDisabled = null;
      fill(cancel, "Cancel");
    }
  }
  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    if (!confirm.ariaDisabled) outcome = attempt();
  }
  /** @type {HTMLDialogElement} */
  const dialog = h(
    "dialog",
    { "aria-label": title },
    h(
      "form",
      { onsubmit },
      h("h2", {}, title),
      ...content,
      problem,
      div("actions", cancel, confirm),
    ),
  );
  document.body.append(dialog);
  dialog.showModal();
  dialog.querySelector("input")?.select();
  return new Promise((resolve) => {
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(outcome);
    });
  });
}

/** @param {string} classes @param {string} text */
function show(classes, text) {
  const dismiss = iconButton("close", "Dismiss", () => message.remove());
  /** @type {HTMLElement} */
  const message = div(`toast ${classes}`, span("", text), dismiss);
  byId("toasts").append(message);
  return message;
}

/** Reports a success for a while. @param {string} text */
export function toast(text) {
  const message = show("good", text);
  setTimeout(() => message.remove(), TOAST_MS);
  [...byId("toasts").querySelectorAll(".good")].at(-MAX_TOASTS - 1)?.remove();
}

/** Reports an error until the visitor dismisses it. @param {unknown} error */
export const complain = (error) => show("critical", reason(error));

// Signs in to a secure cluster. The server keeps the credentials in a cookie that no script reads.

import { SIGN_IN, session } from "../lib/api.js";
import { field, input } from "../lib/dialog.js";
import { div, fill, h } from "../lib/dom.js";
import { reason } from "../lib/format.js";
import { button } from "../lib/widgets.js";

const HINT = SIGN_IN.includes("account")
  ? "The output of kubectl create token with the audience of the cluster, or a delegation token."
  : "A delegation token: the urlString that GETDELEGATIONTOKEN returns.";

/** @param {(user: string) => void} done */
export function signIn(done) {
  const problem = h("p", { class: "problem", role: "alert" });
  const token = input("", { type: "password", required: true, autocomplete: "off" });
  /** @param {string} [text] Without a token, the browser sends its Kerberos ticket. */
  function attempt(text) {
    if (text !== undefined && !/^[\w.=-]+$/.test(text)) return fill(problem, "This is no token.");
    fill(problem);
    session("POST", text).then(done, (error) => fill(problem, reason(error)));
  }
  /** @param {Event} event */
  function onsubmit(event) {
    event.preventDefault();
    attempt(token.value.replace(/\s/g, ""));
  }
  const hasKerberos = SIGN_IN.includes("kerberos");
  return h(
    "form",
    { class: "card stack sign-in", onsubmit },
    h("h1", {}, "Sign in"),
    hasKerberos &&
      div(
        "",
        button("user", "Sign in with Kerberos", () => attempt(), "primary"),
      ),
    field("Token", token, HINT),
    problem,
    div("", h("button", { class: hasKerberos ? "" : "primary" }, "Sign in with the token")),
  );
}

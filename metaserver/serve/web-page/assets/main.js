// Starts the page: the header, and the view that the address names.

import { current, refresh } from "./lib/address.js";
import { SESSION_ENDED, SIGN_IN, readBytes, session } from "./lib/api.js";
import { ask, complain, field, input } from "./lib/dialog.js";
import { byId, div, fill, h, span } from "./lib/dom.js";
import { visible } from "./lib/format.js";
import { icon } from "./lib/icons.js";
import { preferences, remember } from "./lib/preferences.js";
import { button, failure, iconButton } from "./lib/widgets.js";
import { datanodes } from "./views/datanodes.js";
import { deleted } from "./views/deleted.js";
import { files } from "./views/files.js";
import { load } from "./views/load.js";
import { overview } from "./views/overview.js";
import { runbook } from "./views/runbook.js";
import { signIn } from "./views/sign-in.js";
import { snapshots } from "./views/snapshots.js";
import { space } from "./views/space.js";

const VIEWS = [
  { name: "", title: "Overview", show: overview },
  { name: "files", title: "Files", show: files },
  { name: "space", title: "Space", show: space },
  { name: "snapshots", title: "Snapshots", show: snapshots },
  { name: "deleted", title: "Deleted", show: deleted },
  { name: "datanodes", title: "DataNodes", show: datanodes },
  { name: "load", title: "Load", show: load },
  { name: "runbooks", title: "Runbook", show: runbook },
];

let leaving = new AbortController();

/** @param {Event} [event] */
function navigate(event) {
  leaving.abort();
  leaving = new AbortController();
  if (SIGN_IN && !preferences.user) return fill(byId("view"), signIn(enter));
  const [{ view, path, query }, { signal }] = [current(), leaving];
  const { name, title, show } = VIEWS.find((known) => known.name === view) ?? VIEWS[0];
  for (const link of document.querySelectorAll("header nav a")) {
    link.ariaCurrent = link.getAttribute("href")?.split("/")[1] === name ? "page" : null;
  }
  const subject = path === "/" ? title : visible(path);
  document.title = `${subject} · metafs: ${byId("cluster").textContent}`;
  const root = div("stack", div("loading", "Loading…"));
  fill(byId("view"), root);
  if (event) byId("view").focus({ preventScroll: true });
  show({ root, path, query, signal }).catch((error) => {
    fill(root, h("h1", {}, title), div("card", failure(error)));
  });
}

const user = span("");
const account = div("actions");

function applyPreferences() {
  fill(user, preferences.user || "dr.who");
  document.documentElement.dataset.theme = preferences.theme ?? "";
}

async function chooseUser() {
  const name = input(preferences.user ?? "", { placeholder: "dr.who" });
  const hint = "The cluster asks for no password. You get the permissions of this user.";
  await ask("Act as a user", [field("User name", name, hint)], "Continue", async () => {
    // The server rejects an invalid name in any request.
    await readBytes("activity", { "user.name": name.value.trim() });
    remember("user", name.value.trim());
    applyPreferences();
    refresh();
  });
}

/** Shows the page for the user of a session, or without one the form to sign in.
 * Each request names the user, so this tab notices when another tab changes the session.
 * @param {string} name */
function enter(name) {
  preferences.user = name;
  document.querySelector("dialog")?.close();
  const signOut = () => session("DELETE").then(enter, complain);
  fill(account, name && [span("", visible(name)), button("user", "Sign out", signOut)]);
  navigate();
}

function switchTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const wanted = (preferences.theme || system) === "dark" ? "light" : "dark";
  remember("theme", wanted === system ? "" : wanted);
  applyPreferences();
}

fill(
  byId("tools"),
  SIGN_IN
    ? account
    : h("button", { onclick: chooseUser }, icon("user"), span("unseen", "User:"), user),
  iconButton("theme", "Switch between light and dark", switchTheme),
);
addEventListener("hashchange", navigate);
addEventListener("keydown", (event) => {
  const filter = document.querySelector("input[type=search]");
  const isTyping = document.activeElement?.closest("input, dialog");
  if (event.key === "/" && filter instanceof HTMLElement && !isTyping) {
    event.preventDefault();
    filter.focus();
  }
});
applyPreferences();
if (SIGN_IN) {
  preferences.user = "";
  addEventListener(SESSION_ENDED, () => preferences.user && enter(""));
  fill(byId("view"), div("loading", "Loading…"));
  session("GET").then(enter, () => enter(""));
} else navigate();

// Calls the server, and waits through failovers.

import { queryOf } from "./address.js";
import { byId, update } from "./dom.js";
import { preferences } from "./preferences.js";

/** @import { Parameters } from "./address.js" */

const POLL_MS = 2000;
const RETRY_MS = 1000;
const CHANGE_ATTEMPTS = 60;
export const CSRF_HEADER = "X-XSRF-Header";
/** The ways to sign in, separated by spaces. An open cluster has none. */
export const SIGN_IN = document.body.dataset.signIn ?? "";
/** An event of the window: the server does not accept the session. */
export const SESSION_ENDED = "sessionended";

/** Its name is that of a Java exception. */
export class ApiError extends Error {
  /** @param {number} status 0 if there is no answer @param {string} body */
  constructor(status, body) {
    super(status ? `The server answers with status ${status}.` : "The server does not answer.");
    this.name = status === 0 || status >= 500 ? "RetriableException" : "IOException";
    try {
      const { exception, message } = JSON.parse(body).RemoteException;
      this.name = exception;
      this.message = message.includes("sbnn-error") ? "The leader is changing." : message;
      // A DataNode adds a stack trace.
      this.message = this.message.split("\n\tat ")[0];
    } catch {
      // The answer is that of a proxy.
    }
  }
}

/** @param {unknown} error @param {string[]} kinds */
export const is = (error, ...kinds) =>
  error instanceof ApiError && kinds.some((kind) => error.name === `${kind}Exception`);

/** @param {string} name @param {Parameters} parameters */
export const url = (name, parameters) =>
  `ui/api/${name}${queryOf({ "user.name": preferences.user, ...parameters })}`;

/** @param {number} ms */
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** Why requests wait. @type {Map<unknown, string>} */
const waiting = new Map();

function showWaiting() {
  const [why] = waiting.values();
  update(byId("waiting"), why && `${why.replace(/(; retry|\.)?$/, ".")} Trying again…`);
}

/** @template T
 * @param {() => Promise<T>} attempt @param {string[]} kinds @param {number} limit */
export async function retry(attempt, kinds, limit = CHANGE_ATTEMPTS) {
  try {
    for (let number = 1; ; number++) {
      try {
        return await attempt();
      } catch (error) {
        if (!is(error, ...kinds) || number >= limit) throw error;
        waiting.set(attempt, /** @type {ApiError} */ (error).message);
        showWaiting();
        await pause(RETRY_MS);
      }
    }
  } finally {
    if (waiting.delete(attempt)) showWaiting();
  }
}

/** @param {string} target @param {RequestInit} options */
async function send(target, options) {
  const response = await fetch(target, options).catch(() => undefined);
  const body = await response?.arrayBuffer().catch(() => undefined);
  options.signal?.throwIfAborted();
  if (!response || !body) throw new ApiError(0, "");
  if (response.status === 401) dispatchEvent(new Event(SESSION_ENDED));
  if (!response.ok) throw new ApiError(response.status, new TextDecoder().decode(body));
  return body;
}

/** Waits for as long as the cluster cannot answer.
 * @param {string} name @param {Parameters} parameters @param {AbortSignal} [signal] */
export function readBytes(name, parameters, signal) {
  const attempt = () => send(url(name, parameters), { signal });
  return retry(attempt, ["Standby", "Retriable"], signal ? Infinity : CHANGE_ATTEMPTS);
}

/** @template {keyof import("./types.js").Answers} N
 * @param {N} name @param {Parameters} parameters @param {AbortSignal} [signal]
 * @returns {Promise<import("./types.js").Answers[N]>} */
export async function read(name, parameters, signal) {
  return JSON.parse(new TextDecoder().decode(await readBytes(name, parameters, signal)));
}

/** Sends a change. It is repeated only if it has certainly changed nothing.
 * @param {string} target */
function sendChange(target) {
  const options = { method: "POST", headers: { [CSRF_HEADER]: "1" } };
  return retry(() => send(target, options), ["Standby"]).catch((error) => {
    if (is(error, "Retriable")) error.message += "\nCheck whether the change was made.";
    throw error;
  });
}

/** Runs an operation of WebHDFS. Returns false if that is its answer.
 * @param {string} op @param {string} path @param {Parameters} parameters */
export async function change(op, path, parameters = {}) {
  const body = await sendChange(url("operation", { op, path, ...parameters }));
  return JSON.parse(new TextDecoder().decode(body) || "{}").boolean !== false;
}

/** @template {"undelete" | "release"} N
 * @param {N} name @param {Parameters} parameters
 * @returns {Promise<import("./types.js").Answers[N]>} */
export async function post(name, parameters) {
  return JSON.parse(new TextDecoder().decode(await sendChange(url(name, parameters))));
}

/** Reads, starts or ends the session. Returns its user.
 * @param {"GET" | "POST" | "DELETE"} method @param {string} [token] @returns {Promise<string>} */
export async function session(method, token) {
  const headers = new Headers({ [CSRF_HEADER]: "1" });
  if (token) headers.set("Authorization", `Bearer ${token}`);
  const attempt = () => send("ui/api/session", { method, headers });
  const ask = () => retry(attempt, ["Standby", "Retriable"]);
  // Chromium may leave the first challenge that it ever gets unanswered.
  const attempts = method === "POST" && !token ? 3 : 1;
  return JSON.parse(new TextDecoder().decode(await retry(ask, ["AccessControl"], attempts))).user;
}

/** Repeats `step` while the view is open and the tab is visible.
 * @param {AbortSignal} signal @param {() => Promise<void>} step */
export async function poll(signal, step, interval = POLL_MS) {
  for (let isFirst = true; !signal.aborted; isFirst = false) {
    if (isFirst || !document.hidden) await step();
    await pause(interval);
  }
}

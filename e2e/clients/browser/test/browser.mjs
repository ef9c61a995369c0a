// Chromium behind a proxy with a path prefix, which leads to one server that does not lead.

import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import { createRequire } from "node:module";
import { pipeline } from "node:stream";

import { HOSTS, TIMEOUT_MS, TOKEN, WORK, eventually, leader } from "./cluster.mjs";

const PREFIX = "/some/prefix";
export const require = createRequire(import.meta.url);

/** With `holdsUploads`, only the first bytes of a large body reach the server. */
export const ingress = { host: "", stripsPrefix: true, holdsUploads: false };

export async function useStandby() {
  const leading = await leader();
  ingress.host = HOSTS.find((each) => each !== leading);
  return leading;
}

const proxy = http.createServer((request, response) => {
  const { url, method, headers } = request;
  const path = ingress.stripsPrefix ? url.slice(PREFIX.length) : url;
  const options = { host: ingress.host, port: 9870, path, method, headers, agent: false };
  const upstream = http.request(options, (answer) => {
    pipeline(answer, response.writeHead(answer.statusCode, answer.headers), () => {});
  });
  upstream.on("error", () => response.destroy());
  response.on("close", () => upstream.destroy());
  if (ingress.holdsUploads && headers["content-length"] > 1e6) {
    request.once("data", (part) => upstream.write(part));
  } else request.pipe(upstream);
});
proxy.keepAliveTimeout = 0;
// The browser asks for a ticket for the host in its address.
const host = TOKEN ? HOSTS[0] : "127.0.0.1";
await once(proxy.listen(0, host), "listening");
await useStandby();
export const BASE = `http://${host}:${proxy.address().port}${PREFIX}/`;

export const WIDE = { width: 1280, height: 800 };
const { chromium } = require("playwright-core");
const launch = {
  executablePath: process.env.CHROMIUM,
  args: ["--disable-gpu", "--disable-quic", "--no-proxy-server", `--auth-server-allowlist=${host}`],
  env: { ...process.env, KRB5CCNAME: `${WORK}/security/alice.cache` },
};
// Chromium sends no ticket from a private window.
const browser = await (TOKEN
  ? chromium.launchPersistentContext(`${WORK}/profile`, { ...launch, viewport: WIDE })
  : chromium.launch(launch));
export const page = await browser.newPage({ viewport: WIDE });
page.setDefaultTimeout(TIMEOUT_MS);

/** What must not happen in any test. */
const incidents = [];
page.on("pageerror", (error) => incidents.push(error.stack));
page.on("request", (request) => request.url().startsWith(BASE) || incidents.push(request.url()));
page.on("console", (line) => /Security Policy/.test(line.text()) && incidents.push(line.text()));
page.on("dialog", (shown) => {
  incidents.push(`a dialog of the browser: ${shown.type()}`);
  return shown.accept();
});
/** Shown with a failure. Some tests break requests on purpose, so these are no incidents. */
const brokenRequests = [];
page.on("requestfailed", (request) =>
  brokenRequests.push(`${request.url()}: ${request.failure().errorText}`),
);
page.on("response", (response) => {
  if (response.status() >= 400) brokenRequests.push(`${response.url()}: ${response.status()}`);
});
await page.goto(BASE);
const hasScripts = (await page.locator(".fallback").count()) === 0;
assert(hasScripts, `the page has not run its scripts: ${[...incidents, ...brokenRequests]}`);

let failures = 0;

/** Runs a test at once, and prints its result for ../run. Later tests use what it leaves. */
export async function test(name, steps) {
  const started = Date.now();
  brokenRequests.length = 0;
  const report = (result) => console.log(result, ((Date.now() - started) / 1000).toFixed(1), name);
  try {
    await steps();
    assert.deepEqual(incidents.splice(0), []);
    report("ok");
  } catch (error) {
    report("FAILED");
    console.log(error.stack.slice(0, 3000), incidents.splice(0), brokenRequests);
    await page.screenshot({ path: `${WORK}/failure-${++failures}.png` });
    await page.reload();
  }
}

export async function finish() {
  await browser.close();
  proxy.close();
  proxy.closeAllConnections();
}

export const dialog = page.locator("dialog");
export const card = (name) => page.locator(`section[aria-label="${name}"]`);
export const sees = (text, where = page) => where.getByText(text).first().waitFor();
export const press = (name, where = page) =>
  where.getByRole("button", { name, exact: true }).click();
export const follow = (name, where = page) =>
  where.getByRole("link", { name, exact: true }).click();
export const loaded = () => page.locator(".loading").first().waitFor({ state: "detached" });
export const listed = (expected) =>
  eventually(async () =>
    assert.deepEqual(await page.locator(".entry bdi").allTextContents(), expected),
  );

export async function open(view) {
  await page.evaluate((hash) => {
    history.pushState(null, "", hash);
    dispatchEvent(new Event("hashchange"));
  }, `#/${view}`);
  await loaded();
}

/** Opens a dialog, fills its fields, and submits it. It must close, or show `error`. */
export async function submit(button, fields = {}, error = undefined) {
  await press(button);
  for (const [name, value] of Object.entries(fields)) {
    const control = dialog.getByLabel(name);
    await (value === true
      ? control.check()
      : dialog.locator(".field").getByLabel(name).fill(value));
  }
  await dialog.getByRole("button").last().click();
  if (error) {
    await sees(error, dialog);
    await press("Cancel", dialog);
  }
  await dialog.waitFor({ state: "detached" });
}

export const actAs = (user) => submit(/^User:/, { "User name": user });

export const upload = (name, buffer) =>
  page.locator("[type=file]").setInputFiles({ name, mimeType: "text/html", buffer });

export async function download(link) {
  const [file] = await Promise.all([page.waitForEvent("download"), follow(link)]);
  const content = Buffer.concat(await (await file.createReadStream()).toArray());
  return { name: file.suggestedFilename(), content };
}

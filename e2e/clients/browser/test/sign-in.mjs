// Signing in and out. The browser has alice's ticket.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rename } from "node:fs/promises";

import { BASE, card, download, listed, open, page, press, sees, test, upload } from "./browser.mjs";
import { HOSTS, WORK, directory, negotiate, status, write } from "./cluster.mjs";
import { inspect } from "./looks.mjs";

const isSignedOut = () => page.getByRole("heading", { name: "Sign in" }).waitFor();
const isSignedIn = (user) => sees(user, page.locator("#tools"));

async function enter(token) {
  await page.getByLabel("Token").fill(token);
  await press("Sign in with the token");
}

await test("a visitor sees only the form, which rejects a wrong token", async () => {
  await isSignedOut();
  await enter("AAAA");
  await sees(/token/i, page.getByRole("alert"));
  await inspect("sign-in");
  const signIn = await fetch(`${BASE}ui/api/session`, { method: "POST" });
  assert.match(await signIn.text(), /CSRF/);
});

await test("after SPNEGO the page uploads and downloads as the user, through a standby", async () => {
  await directory("/home", "hdfs");
  await directory("/home/alice", "alice", "700");
  await press("Sign in with Kerberos");
  await isSignedIn("alice");
  await card("Servers").waitFor();
  await open("files/home/alice");
  const content = randomBytes(process.env.DATANODES > 0 ? 1_200_000 : 1000);
  await upload("large", content);
  await listed(["large"]);
  assert.equal((await status("/home/alice/large")).owner, "alice");
  assert.ok((await download("Download large")).content.equals(content));
  assert.equal(await page.evaluate(() => document.cookie), "");
});

await test("the overview names a problem with the certificate of each server", async () => {
  const key = `${WORK}/security/key.pem`;
  await rename(key, `${key}.aside`);
  try {
    await open("");
    for (const host of HOSTS) await sees(`${host} reports: TLS with`);
  } finally {
    await rename(`${key}.aside`, key);
    await open("files/home/alice");
  }
});

await test("a reload keeps the session, and does not bring it back after signing out", async () => {
  await page.reload();
  await listed(["large"]);
  await press("Sign out");
  await isSignedOut();
  await page.reload();
  await isSignedOut();
  assert.deepEqual(await page.context().cookies(), []);
});

await test("a token gives its owner's view until it is cancelled", async () => {
  await write("/public/notes", "hello");
  const token = JSON.parse(await negotiate("bob", "/?op=GETDELEGATIONTOKEN")).Token.urlString;
  await enter(token);
  await isSignedIn("bob");
  await sees("You may not see this.");
  await open("files/");
  await sees("not shown", page.locator("tr", { hasText: "home" }));
  await sees("5 B", page.locator("tr", { hasText: "public" }));
  await open("space/");
  await sees("public", card("Treemap"));
  await open("files/public/notes");
  await sees("hello");
  await negotiate("bob", `/?op=CANCELDELEGATIONTOKEN&token=${token}`, "-X", "PUT");
  await open("files/");
  await isSignedOut();
});

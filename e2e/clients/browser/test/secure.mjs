// Runs the tests for a cluster with Kerberos and TLS.

import { finish } from "./browser.mjs";

try {
  await import("./sign-in.mjs");
  await import("./connection.mjs");
  if (process.env.DATANODES > 0) await import("./relay.mjs");
} finally {
  await finish();
}

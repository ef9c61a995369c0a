// Runs the tests for a cluster with Kerberos and TLS.

import { finish } from "./browser.mjs";

try {
  for (const name of ["sign-in", "relay"]) await import(`./${name}.mjs`);
} finally {
  await finish();
}

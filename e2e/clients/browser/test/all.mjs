// Runs the tests in order. The last ones take the cluster apart.

import { finish } from "./browser.mjs";

try {
  for (const name of ["files", "safety", "space", "deleted", "failures"]) {
    await import(`./${name}.mjs`);
  }
} finally {
  await finish();
}

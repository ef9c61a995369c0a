// What the browser remembers: the user and the theme. Each tab reads them once.

/** @type {Record<string, string | undefined>} */
export const preferences = {};

try {
  Object.assign(preferences, JSON.parse(localStorage.getItem("metafs") ?? "{}"));
} catch {
  // The browser may forbid storage.
}

/** @param {string} name @param {string} value */
export function remember(name, value) {
  preferences[name] = value;
  try {
    localStorage.setItem("metafs", JSON.stringify(preferences));
  } catch {
    // Then the choice lasts until the page is closed.
  }
}

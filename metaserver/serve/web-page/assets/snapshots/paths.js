// Paths in directory snapshots, which have the form ROOT/.snapshot/NAME/REST.

import { join, nameOf } from "../lib/address.js";

/** @param {string} root @param {string} name */
export const snapshotPath = (root, name) => join(root, `.snapshot/${name}`);

/** Whether the path is the directory that lists snapshots. @param {string} path */
export const listsSnapshots = (path) => nameOf(path) === ".snapshot";

/** Returns the snapshot that contains a path, and the same path outside of it.
 * @param {string} path */
export function snapshotOf(path) {
  const [, root, name, rest] = /^(.*?)\/\.snapshot\/([^/]+)(.*)$/s.exec(path) ?? [];
  return name ? { root: root || "/", name, live: root + rest || "/" } : undefined;
}

/** Nothing in a snapshot can be changed. @param {string} path */
export const isLive = (path) => !snapshotOf(path);

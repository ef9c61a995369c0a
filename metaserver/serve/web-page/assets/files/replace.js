// Gives a complete upload its name, which another file may have.

import { nameOf } from "../lib/address.js";
import { change, is, read, retry } from "../lib/api.js";
import { ask, complain } from "../lib/dialog.js";
import { h } from "../lib/dom.js";
import { visible } from "../lib/format.js";
import { aclSpec, readAcl } from "./permissions.js";

/** @import { FileStatus } from "../lib/types.js" */
/** @typedef {Record<string, string | undefined>} Actor Names the user who began the upload. */

const ATTEMPTS = 3;

/** @param {string} path @param {Actor} as */
export async function statusOf(path, as) {
  try {
    return (await read("operation", { op: "GETFILESTATUS", path, ...as })).FileStatus;
  } catch (error) {
    if (!is(error, "FileNotFound")) throw error;
    return undefined;
  }
}

/** @param {string} path @param {FileStatus} present @param {Actor} as */
export async function mayReplace(path, present, as, news = "") {
  if (present.type === "DIRECTORY") throw new Error("A directory has this name.");
  // An ACL that cannot be passed on fails before the content is sent.
  if (present.aclBit) aclSpec(await readAcl(path, undefined, as));
  const text =
    "The present file does not go to the trash. " +
    "The new one gets its mode and ACL, but not its attributes.";
  const title = `Replace ${visible(nameOf(path))}`;
  return ask(title, [h("p", {}, news, text)], "Replace", () => {}, "danger");
}

/** @param {FileStatus | undefined} file */
const version = (file) => [file?.fileId, file?.modificationTime, file?.length].join();

/** Returns what the user may not pass on to the new file.
 * @param {string} path @param {FileStatus} own
 * @param {string} destination @param {FileStatus} present @param {Actor} as */
async function copyPermissions(path, own, destination, present, as) {
  if (present.aclBit || own.aclBit) {
    const aclspec = aclSpec(await readAcl(destination, undefined, as));
    await change("SETACL", path, { aclspec, ...as });
  } else await change("SETPERMISSION", path, { permission: present.permission, ...as });
  const lost = [];
  for (const key of /** @type {const} */ (["group", "owner"])) {
    if (own[key] === present[key]) continue;
    try {
      await change("SETOWNER", path, { [key]: present[key], ...as });
    } catch (error) {
      if (!is(error, "AccessControl")) throw error;
      lost.push(`the ${key} ${visible(own[key])} instead of ${visible(present[key])}`);
    }
  }
  return lost;
}

/** Returns false if the visitor keeps a file that has changed since they agreed to replace it.
 * @param {string} path @param {string} destination
 * @param {FileStatus | undefined} agreed @param {Actor} as */
export async function putInPlace(path, destination, agreed, as) {
  const own = await statusOf(path, as);
  if (!own) throw new Error(`${visible(path)} was removed.`);
  /** @type {string[]} */
  let lost = [];
  /** @returns {Promise<boolean>} */
  const attempt = async () => {
    const present = await statusOf(destination, as);
    if (present?.fileId === own.fileId) return true;
    if (present && version(present) !== version(agreed)) {
      agreed = present;
      const news = "This file was written during the upload. ";
      return (await mayReplace(destination, present, as, news)) && attempt();
    }
    lost = present ? await copyPermissions(path, own, destination, present, as) : [];
    const renameoptions = present ? "OVERWRITE" : "NONE";
    await change("RENAME", path, { destination, renameoptions, ...as });
    return true;
  };
  // A rename whose answer is lost may have happened. If it is sent again, its source is missing.
  if (!(await retry(attempt, ["Retriable", "FileNotFound", "FileAlreadyExists"], ATTEMPTS))) {
    return false;
  }
  if (lost.length > 0) complain(`${visible(destination)} now has ${lost.join(", and ")}.`);
  return true;
}

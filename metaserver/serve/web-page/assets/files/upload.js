// Uploads files, one at a time. Each gets its name only when it is complete.

import { current, join, refresh } from "../lib/address.js";
import { ApiError, CSRF_HEADER, change, is, retry, url } from "../lib/api.js";
import { complain, toast } from "../lib/dialog.js";
import { byId, div, h, update } from "../lib/dom.js";
import { bytes, counted, reason, visible } from "../lib/format.js";
import { preferences } from "../lib/preferences.js";
import { button, iconButton, progress } from "../lib/widgets.js";
import { mayReplace, putInPlace, statusOf } from "./replace.js";

/** The content has arrived, but it is unknown which name it has. */
class Unconfirmed extends Error {}

/** `fetch` cannot report the progress of an upload.
 * @param {string} target @param {Blob} content @param {AbortSignal} signal
 * @param {(sent: number) => void} report @returns {Promise<void>} */
function post(target, content, signal, report) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const request = new XMLHttpRequest();
    request.open("POST", target);
    request.setRequestHeader(CSRF_HEADER, "1");
    request.upload.onprogress = ({ loaded }) => report(loaded);
    request.onloadend = () => {
      if (request.status === 201) resolve();
      else reject(new ApiError(request.status, request.responseText));
    };
    signal.addEventListener("abort", () => request.abort());
    request.send(content);
  });
}

/** Returns false if the visitor keeps an existing file.
 * @param {File} file @param {string} parent @param {string | undefined} user
 * @param {AbortSignal} signal @param {(sent: number) => void} report */
async function uploadOne(file, parent, user, signal, report) {
  const [destination, as] = [join(parent, file.name), { "user.name": user }];
  const existing = await statusOf(destination, as);
  if (existing && !(await mayReplace(destination, existing, as))) return false;
  // Hadoop's jobs ignore names that start with a dot.
  const path = join(parent, `.${crypto.getRandomValues(new BigUint64Array(1))}._COPYING_`);
  // A replacement gets the mode of the present file only when it is complete.
  const target = url("content", { path, private: existing && "true", ...as });
  const discard = () =>
    change("DELETE", path, as).catch((error) => {
      if (is(error, "Standby", "Retriable")) complain(`${visible(path)} may be left behind.`);
    });
  try {
    // An empty file shows a missing permission before gigabytes are sent.
    await retry(() => post(target, new Blob(), signal, report), ["Standby", "Retriable"]);
    await retry(() => post(target, file, signal, report), ["Standby"]).catch((error) => {
      // A DataNode that rejects the data may close the connection before its reason is read.
      if (is(error, "Retriable")) error.message += " A full quota or disk can cause this.";
      throw error;
    });
    const isPlaced = await putInPlace(path, destination, existing, as).catch((error) => {
      if (!is(error, "Standby", "Retriable")) throw error;
      throw new Unconfirmed(`is complete, but may still have the name ${visible(path)}.`);
    });
    if (!isPlaced) await discard();
    return isPlaced;
  } catch (error) {
    if (!(error instanceof Unconfirmed)) await discard();
    throw error;
  }
}

/** @param {File[]} files @param {string} parent */
async function upload(files, parent) {
  const [running, status, { user }] = [new AbortController(), div(""), preferences];
  const { signal } = running;
  const panel = h(
    "div",
    { class: "toast notice", "aria-live": "off" },
    status,
    iconButton("close", "Cancel the upload", () => running.abort()),
  );
  byId("toasts").append(panel);
  addEventListener("beforeunload", (event) => event.preventDefault(), { signal });
  const done = [];
  for (const [index, file] of files.entries()) {
    const name = visible(file.name);
    /** @param {number} sent */
    const report = (sent) =>
      update(
        status,
        h("b", {}, name),
        progress("Upload", sent, file.size),
        `${bytes(sent)} of ${bytes(file.size)} · file ${index + 1} of ${files.length}`,
      );
    report(0);
    try {
      if (await uploadOne(file, parent, user, signal, report)) done.push(name);
    } catch (error) {
      const others = index + 1 < files.length ? " The files after it were not tried." : "";
      if (error instanceof Unconfirmed) complain(`${name} ${error.message}${others}`);
      else if (!signal.aborted) complain(`${name} was not uploaded.${others} ${reason(error)}`);
      break;
    }
  }
  running.abort();
  panel.remove();
  if (done.length === 0) return;
  toast(`Uploaded ${done.length === 1 ? done[0] : counted(done.length, "file")}.`);
  if (current().path === parent) refresh();
}

/** @param {string} parent */
export function uploadButton(parent) {
  const chooser = h("input", { type: "file", multiple: true, hidden: true });
  chooser.onchange = () => {
    upload([...(chooser.files ?? [])], parent);
    chooser.value = "";
  };
  return [button("upload", "Upload", () => chooser.click(), "primary"), chooser];
}

/** @param {HTMLElement} area @param {string} parent */
export function acceptDrops(area, parent) {
  area.ondragover =
    area.ondragleave =
    area.ondrop =
      (event) => {
        const { type, dataTransfer: dropped } = event;
        if (!dropped?.types.includes("Files")) return;
        event.preventDefault();
        area.classList.toggle("dropping", type === "dragover");
        if (type !== "drop") return;
        if ([...dropped.items].some((item) => item.webkitGetAsEntry()?.isDirectory)) {
          complain("The page uploads only files. For a directory, use hadoop fs -put.");
        } else upload([...dropped.files], parent);
      };
  return area;
}

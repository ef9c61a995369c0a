// The dialogs that bring deleted trees back, or release them.

import { address, nameOf, refresh } from "../lib/address.js";
import { is, post } from "../lib/api.js";
import { ask, field, input, timeInput, toast } from "../lib/dialog.js";
import { fill, h } from "../lib/dom.js";
import { bytes, counted, exactTime, reason, visible } from "../lib/format.js";

/** @import { DeletedTree } from "../lib/types.js" */

const FOR_GOOD = "This frees the space, and cannot be undone.";

/** @param {DeletedTree} tree */
const summary = (tree) =>
  h(
    "p",
    {},
    `${tree.cause} by ${visible(tree.user)} at ${exactTime(tree.deletedMs)}. `,
    `It has ${bytes(tree.bytes)} in ${counted(tree.files, "file")}.`,
  );

/** @param {HTMLElement} box */
const parentsLabel = (box) =>
  h("label", { class: "check" }, box, "Create missing parents (private, if their mode is lost)");

/** @param {DeletedTree} tree */
export async function undelete(tree) {
  const [given, parents] = [
    input(tree.target, { required: true }),
    input("", { type: "checkbox" }),
  ];
  // A field drops the line breaks of a name.
  const unchanged = given.value;
  const hint = "It must not exist. Nothing is overwritten.";
  const content = [summary(tree), field("Path", given, hint), parentsLabel(parents)];
  await ask(`Undelete ${visible(nameOf(tree.path))}`, content, "Undelete", async () => {
    const target = given.value === unchanged ? undefined : given.value;
    const { id, path } = tree;
    const back = await post("undelete", { id, path, target, parents: parents.checked });
    toast(`${visible(back.target)} is back.`);
    location.hash = address("files", back.target);
  });
}

/** @param {DeletedTree[]} trees The newest first, so that parents are back before their entries. */
export async function undeleteAll(trees) {
  const [parents, state] = [input("", { type: "checkbox" }), h("p", { role: "status" })];
  const left = new Set(trees);
  fill(state, "Each comes back at its former path. Nothing is overwritten.");
  const title = `Undelete ${counted(trees.length, "entry", "entries")}`;
  await ask(title, [state, parentsLabel(parents)], "Undelete", async () => {
    let conflict;
    for (const tree of left) {
      try {
        await post("undelete", { id: tree.id, path: tree.path, parents: parents.checked });
        left.delete(tree);
      } catch (error) {
        if (is(error, "Standby", "Retriable")) throw error;
        conflict ??= error;
      }
      fill(state, `${trees.length - left.size} of ${trees.length} are back.`);
    }
    if (conflict) throw new Error(visible(reason(conflict)));
    toast(`All ${trees.length} are back.`);
  });
  if (left.size < trees.length) refresh();
}

/** @param {DeletedTree} tree */
export async function release(tree) {
  async function submit() {
    await post("release", { id: tree.id });
    toast(`Released ${visible(tree.path)}.`);
    refresh();
  }
  const content = [summary(tree), h("p", {}, FOR_GOOD)];
  await ask(`Release ${visible(tree.path)}`, content, "Release", submit, "danger");
}

export async function releaseOlder() {
  const [given, state] = [timeInput(), h("p", { role: "status" }, FOR_GOOD)];
  given.required = true;
  async function submit() {
    // A later time would also take what others delete meanwhile.
    const until = Math.min(Date.parse(given.value) + 999, Date.now());
    let [count, more] = [0, true];
    while (more) {
      const step = await post("release", { until });
      [count, more] = [count + step.deletions, step.more];
      fill(state, `Released ${counted(count, "deletion")}.`);
    }
    toast(state.textContent ?? "");
    refresh();
  }
  const hint = "This covers all paths and all users, whatever the list shows.";
  const content = [field("All that was deleted until", given, hint), state];
  await ask("Release older deletions", content, "Release", submit, "danger");
}

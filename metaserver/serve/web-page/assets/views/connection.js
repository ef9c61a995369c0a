// How clients reach the cluster, with their configuration.

import { read, url } from "../lib/api.js";
import { div, fill, h } from "../lib/dom.js";
import { icon } from "../lib/icons.js";
import { badge, card, facts, later, note } from "../lib/widgets.js";

/** @type {Record<string, string>} */
const PROTECTIONS = { privacy: "encrypted", integrity: "signed" };

/** @param {string | null} accepted Hadoop's names, with commas */
const protection = (accepted) =>
  (accepted ?? "")
    .split(",")
    .map((name) => PROTECTIONS[name] ?? "not encrypted")
    .join(" or ");

/** @param {string} name */
function download(name) {
  const link = { class: "button", href: url("client-file", { file: name }), download: name };
  return h("a", link, icon("download"), name);
}

/** @param {import("../lib/types.js").Connection} cluster */
function describe(cluster) {
  const { uri, clusterId, hadoopClusterId, kerberos, serviceAccounts, https, httpsOnly } = cluster;
  const ways = [kerberos && "Kerberos", serviceAccounts && "ServiceAccounts"].filter(Boolean);
  const names = facts(
    ["URI", h("code", {}, uri)],
    !!clusterId && ["Cluster id", h("code", {}, clusterId)],
    !!hadoopClusterId && ["Id at DataNodes", h("code", {}, hadoopClusterId)],
  );
  const security = facts(
    ["Authentication", ways.length > 0 ? badge("good", ways.join(", ")) : badge("warning", "None")],
    ["Hadoop RPC", protection(cluster.rpcProtection)],
    ["Data transfer", protection(cluster.dataProtection)],
    ["WebHDFS", httpsOnly ? "HTTPS only" : https ? "HTTPS or HTTP" : "HTTP"],
  );
  const proof = kerberos ? "a Kerberos ticket" : serviceAccounts && "a delegation token";
  return [
    div("pair", names, security),
    div("body actions", cluster.files.map(download)),
    note(
      "Save these files in one directory, and set HADOOP_CONF_DIR to it.",
      proof && ` They contain no secret, so a client also needs ${proof}.`,
    ),
  ];
}

/** @param {AbortSignal} signal */
export function connectionCard(signal) {
  const content = later(async (box) => fill(box, describe(await read("connection", {}, signal))));
  return card("Connect", null, content);
}

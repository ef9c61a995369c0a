// The cluster that ../run has started, as the tests see it without the page.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import http from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";

export const TIMEOUT_MS = Number(process.env.BROWSER_TIMEOUT_MS ?? 90000);
export const HOSTS = process.env.HOSTS.split(",");
export const WORK = process.env.METAFS_CLUSTER;
/** The superuser's delegation token, in a secure cluster. */
export const TOKEN = process.env.METAFS_TOKEN;

const TEMPORARY_ERRORS = (
  await readFile(new URL("../../conf/temporary-errors.txt", import.meta.url), "utf8")
).match(/^[^#\n].*/gm);
/** The server is down, does not lead, or has just begun to lead. */
const NO_LEADER = /ECONN|EPIPE|socket hang up|(Standby|Retriable|SafeMode)Exception/;

export const program = (name) => `${process.env.PROGRAM_DIR}/${name}`;
export const metactl = (...words) =>
  eventually(
    () => promisify(execFile)(program("metactl"), words),
    (error) => TEMPORARY_ERRORS.some((text) => error.message.includes(text)),
  );
export const starter = (...words) => promisify(execFile)(program("metafs-cluster"), words);

export async function configure(settings) {
  await writeFile(`${WORK}/changes.yaml`, JSON.stringify(settings));
  await metactl("settings", "--set", `${WORK}/changes.yaml`);
}

/** Repeats a step until it throws no error. A change must say which errors are temporary. */
export async function eventually(step, isTemporary = () => true) {
  for (const deadline = Date.now() + TIMEOUT_MS; ; await pause(200)) {
    try {
      return await step();
    } catch (error) {
      if (!isTemporary(error) || Date.now() > deadline) throw error;
    }
  }
}

export function webhdfs(host, op, path, parameters = {}) {
  const query = new URLSearchParams({ op, "user.name": "hdfs", ...parameters });
  if (TOKEN) query.set("delegation", TOKEN);
  return `http://${host}:9870/webhdfs/v1${path.split("/").map(encodeURIComponent).join("/")}?${query}`;
}

/** `fetch` rejects the "100 Continue" that a DataNode always sends. */
async function send(method, url, body) {
  const answer = await new Promise((resolve, reject) => {
    http.request(url, { method, agent }, resolve).on("error", reject).end(body);
  });
  const [code, bytes] = [answer.statusCode, Buffer.concat(await answer.toArray())];
  return code === 307 ? send(method, answer.headers.location, body) : { code, bytes };
}

const agent = new http.Agent({ keepAlive: true });
let leading = HOSTS[0];

/** Calls WebHDFS at the leader. Returns JSON or bytes, and undefined for a missing file. */
export function call(method, op, path, parameters, body) {
  const isTemporary = (error) => method === "GET" || NO_LEADER.test(error.message);
  return eventually(async () => {
    try {
      const { code, bytes } = await send(method, webhdfs(leading, op, path, parameters), body);
      if (code === 404) return undefined;
      if (code >= 300) assert.fail(`${op} ${path}: ${bytes}`);
      return op !== "OPEN" && bytes.length > 0 ? Object.values(JSON.parse(bytes))[0] : bytes;
    } catch (error) {
      leading = HOSTS[(HOSTS.indexOf(leading) + 1) % HOSTS.length];
      throw error;
    }
  }, isTemporary);
}

export const get = (op, path, parameters) => call("GET", op, path, parameters);
export const put = (op, path, parameters) => call("PUT", op, path, parameters);
export const status = (path) => get("GETFILESTATUS", path);
export const leader = () => status("/").then(() => leading);
export const names = async (path) =>
  (await get("LISTSTATUS", path)).FileStatus.map((entry) => entry.pathSuffix);

/** Calls WebHDFS at the leader over HTTPS, with the ticket of a user. */
export async function negotiate(user, target, ...options) {
  const env = { ...process.env, KRB5CCNAME: `${WORK}/security/${user}.cache` };
  const words = [
    "-sSL",
    "--fail-with-body",
    "--noproxy",
    "*",
    "--negotiate",
    "-u",
    ":",
    ...options,
  ];
  words.push(
    "--cacert",
    `${WORK}/security/ca.pem`,
    `https://${await leader()}:9871/webhdfs/v1${target}`,
  );
  return (await promisify(execFile)("curl", words, { env })).stdout;
}

export const write = (path, content, parameters) =>
  call("PUT", "CREATE", path, { data: true, overwrite: true, ...parameters }, content);

export async function directory(path, owner, permission = "755") {
  await put("MKDIRS", path, { permission });
  await put("SETOWNER", path, { owner });
}

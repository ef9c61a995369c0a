// Turns numbers and names into text.

const PREFIXES = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
const NUMBERS = new Intl.NumberFormat("en");

/** @param {number} number */
export const count = (number) => NUMBERS.format(number);

/** @param {number} number @param {string} one */
export const counted = (number, one, many = `${one}s`) =>
  `${count(number)} ${number === 1 ? one : many}`;

/** Keeps three digits, or all before the point. @param {number} number */
export const rounded = (number) =>
  count(number >= 100 ? Math.round(number) : Number(number.toPrecision(3)));

/** @param {number} number */
export function bytes(number) {
  const power = Math.min(6, Math.floor(Math.log2(Math.max(1, number)) / 10));
  return `${rounded(Math.round(number) / 1024 ** power)} ${PREFIXES[power]}B`;
}

/** Like `bytes`, but `parseBytes` gets the same number back. @param {number} number */
export function exactBytes(number) {
  const power = [5, 4, 3, 2, 1].find((each) => number > 0 && number % 1024 ** each === 0) ?? 0;
  return `${number / 1024 ** power} ${PREFIXES[power]}B`;
}

/** Reads a size such as `1.5 TiB` or `10g`. As in Hadoop, prefixes are binary.
 * @param {string} text */
export function parseBytes(text) {
  const parts = /^(\d+(?:\.\d+)?) *(?:([kmgtpe])i?)?b?$/.exec(text.trim().toLowerCase());
  if (!parts) throw new Error(`"${text}" is not a size such as 500 GiB.`);
  return Math.round(Number(parts[1]) * 1024 ** " kmgtpe".indexOf(parts[2] ?? " "));
}

/** @param {number} share */
export const percent = (share) =>
  share > 0 && share < 0.01 ? "<1%" : `${Math.floor(share * 100 + 1e-9)}%`;

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 120) return `${Math.round(seconds)} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

/** @param {number} seconds */
export const latency = (seconds) =>
  seconds < 1 ? `${rounded(seconds * 1000)} ms` : `${rounded(seconds)} s`;

/** Writes the local time. @param {number} ms */
export function exactTime(ms) {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60000);
  return local.toJSON()?.replace(/T(..:..:..).*/, " $1") ?? String(ms);
}

/** The same with its offset, as `targetTime` accepts it. @param {number} ms */
export function zonedTime(ms) {
  const minutes = -new Date(ms).getTimezoneOffset();
  const offset = new Date(Math.abs(minutes) * 60000).toJSON()?.slice(11, 16);
  return `${exactTime(ms)} ${minutes < 0 ? "-" : "+"}${offset}`;
}

/** The local time without seconds. @param {number} ms */
export const time = (ms) => exactTime(ms).replace(/:..$/, "");

/** Writes a mode as `ls -l` does. @param {number} bits */
export function mode(bits) {
  const letters = [..."rwxrwxrwx"].map((letter, index) => (bits & (0o400 >> index) ? letter : "-"));
  if (bits & 0o1000) letters[8] = bits & 1 ? "t" : "T";
  return letters.join("");
}

/** Shows the characters with which one name could pass for another. @param {string} name */
export const visible = (name) =>
  name.replace(/[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\ufeff]|^ | $/gu, (hidden) =>
    hidden === " " ? "␣" : `\\u${hidden.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );

/** @param {unknown} error */
export const reason = (error) => (error instanceof Error ? error.message : String(error));

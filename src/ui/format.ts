/** Numbers, sizes and times as the pages show them. */

/** Stands for a value that is absent. */
export const NONE = "–";

/** Resources are counted in thousandths, and a weight may be smaller still. */
const numbers = new Intl.NumberFormat("en-US", { maximumFractionDigits: 3, maximumSignificantDigits: 6, roundingPriority: "morePrecision" });

export function formatNumber(value: number): string {
  return numbers.format(value);
}

const significant = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });

/** A measured value of any magnitude: "0.00417", "12.5", "1,234". */
export function formatSignificant(value: number): string {
  return value < 100 ? significant.format(value) : numbers.format(Math.round(value));
}

/** "1 task", "1,200 tasks". */
export function formatCount(count: number, noun: string): string {
  return `${formatNumber(count)} ${noun}${count === 1 ? "" : "s"}`;
}

const SIZE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"] as const;

/** "512 B", "79.7 MiB". */
export function formatSize(bytes: number): string {
  let size = bytes;
  let unit = 0;
  for (; size >= 1024 && unit < SIZE_UNITS.length - 1; unit++) size /= 1024;
  return `${size < 100 ? Math.round(size * 10) / 10 : Math.round(size)} ${SIZE_UNITS[unit]}`;
}

/** Formats an amount of a resource. Mesos counts `mem` and `disk` in mebibytes. */
export function formatAmount(resource: string, amount: number): string {
  return resource === "mem" || resource === "disk" ? formatSize(amount * 2 ** 20) : formatNumber(amount);
}

/** A measured time: "24 ms", "1.20 s". */
export function formatMeasured(ms: number): string {
  return Math.round(ms) < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(2)} s`;
}

const TIME_UNITS = [
  ["d", 86_400],
  ["h", 3_600],
  ["m", 60],
  ["s", 1],
] as const;

/** A length of time in its two largest units: "45s", "3h 20m". */
export function formatDuration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1_000));
  const index = TIME_UNITS.findIndex(([, size]) => seconds >= size);
  const [first, second] = index < 0 ? [] : TIME_UNITS.slice(index);
  if (first === undefined) return "0s";
  const rest = second === undefined ? 0 : Math.floor((seconds % first[1]) / second[1]);
  return `${Math.floor(seconds / first[1])}${first[0]}${rest > 0 ? ` ${rest}${second?.[0]}` : ""}`;
}

/** The clocks of a browser and a master differ a little, so a time this close to the present has no direction. */
const PRESENT_MS = 2_000;

/** "5m ago", "in 2h". */
export function formatRelative(atMs: number, nowMs: number): string {
  if (Math.abs(nowMs - atMs) < PRESENT_MS) return "just now";
  return atMs < nowMs ? `${formatDuration(nowMs - atMs)} ago` : `in ${formatDuration(atMs - nowMs)}`;
}

const two = (value: number): string => String(value).padStart(2, "0");

/** "14:03:59" in the browser's time zone. */
export function formatClock(atMs: number): string {
  const date = new Date(atMs);
  return `${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}`;
}

/** "2026-03-01 14:03:59" in the browser's time zone. */
export function formatTime(atMs: number): string {
  const date = new Date(atMs);
  if (Number.isNaN(date.getTime())) return NONE;
  return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())} ${formatClock(atMs)}`;
}

/** "TASK_GONE_BY_OPERATOR" without the prefix "TASK_" becomes "Gone by operator". */
export function formatEnum(name: string, prefix = ""): string {
  const words = (name.startsWith(prefix) ? name.slice(prefix.length) : name).replaceAll("_", " ").toLowerCase();
  return words.charAt(0).toUpperCase() + words.slice(1);
}

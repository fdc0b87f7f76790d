/** Durations, sizes and amounts as people and other programs write them. */

const DURATIONS: readonly (readonly [ms: number, ...names: string[]])[] = [
  [7 * 24 * 3_600_000, "week", "weeks", "w"],
  [24 * 3_600_000, "day", "days", "d"],
  [3_600_000, "h", "hr", "hrs", "hour", "hours"],
  [60_000, "min", "mins", "minute", "minutes", "m"],
  [1_000, "s", "sec", "secs", "second", "seconds"],
  [1, "ms", "msec", "msecs", "millisecond", "milliseconds"],
  [1e-3, "us", "µs", "μs", "usec", "usecs", "microseconds"],
  [1e-6, "ns", "nsec", "nsecs", "nanoseconds"],
];

/** A letter alone is binary, as with docker, systemd and Java. */
const SIZES: readonly (readonly [bytes: number, ...names: string[]])[] = [
  [2 ** 40, "TiB", "Ti", "T"],
  [2 ** 30, "GiB", "Gi", "G"],
  [2 ** 20, "MiB", "Mi", "M"],
  [2 ** 10, "KiB", "Ki", "K"],
  [1e12, "TB"],
  [1e9, "GB"],
  [1e6, "MB"],
  [1e3, "kB"],
  [1, "B", "byte", "bytes"],
];

const AMOUNT = /^(\d+(?:\.\d+)?)\s*([a-zµμ]*)$/i;
const PART = /(\d+(?:\.\d+)?)\s*([a-zµμ]+)\s*/giy;

/** Milliseconds of "500ms", "1.5min", "1h30m", "1min 30s", "1week", "0". Undefined for anything else. */
export function parseDuration(text: string): number | undefined {
  const given = text.trim();
  if (/^0+(\.0+)?$/.test(given)) return 0;
  let [ms, end] = [0, 0];
  for (const [part, amount, unit] of given.matchAll(PART)) {
    const factor = factorOf(DURATIONS, unit!);
    if (factor === undefined) return undefined;
    ms += Number(amount) * factor;
    end += part.length;
  }
  // Without the dust of fractions that are not binary.
  return end === 0 || end < given.length ? undefined : Number(ms.toFixed(6));
}

/** The shortest exact text: 90_000 is "90s", 1_209_600_000 is "2weeks". */
export function formatDuration(ms: number): string {
  const [factor, name] = DURATIONS.find(([size]) => ms >= size && ms % size === 0) ?? [1, "ms"];
  const amount = ms / factor;
  return ms === 0 ? "0" : `${amount}${name}${amount > 1 && /^(day|week)$/.test(name!) ? "s" : ""}`;
}

/** Bytes of "10MiB", "1.5GiB", "8Gi", "100M", "500kB", "4096". Undefined for anything else. KiB is 1,024 and kB is 1,000 bytes. */
export function parseBytes(text: string): number | undefined {
  const [, amount, unit = ""] = AMOUNT.exec(text.trim()) ?? [];
  const factor = unit === "" ? 1 : factorOf(SIZES, unit);
  if (amount === undefined || factor === undefined || (unit === "" && amount.includes("."))) return undefined;
  return Math.round(Number(amount) * factor);
}

/** The shortest exact text: 10_485_760 is "10MiB". */
export function formatBytes(bytes: number): string {
  const [factor, name] = SIZES.find(([size]) => bytes >= size && bytes % size === 0) ?? [1, "B"];
  return bytes === 0 ? "0" : `${bytes / factor}${name}`;
}

/** MiB, as Mesos counts memory and disk, of "64" or of a size with its unit. */
export function parseMebibytes(text: string): number | undefined {
  const plain = parseNumber(text);
  if (plain !== undefined) return plain;
  const bytes = parseBytes(text);
  return bytes === undefined ? undefined : Math.round((bytes / 2 ** 20) * 1_000) / 1_000;
}

/** Cores of "0.5", or of "500m" as with Kubernetes. */
export function parseCores(text: string): number | undefined {
  const [, thousandths] = /^(\d+)\s*m$/.exec(text.trim()) ?? [];
  return thousandths === undefined ? parseNumber(text) : Number(thousandths) / 1_000;
}

/** Undefined for what is no finite number. */
export function parseNumber(text: string): number | undefined {
  const value = text.trim() === "" ? NaN : Number(text);
  return Number.isFinite(value) ? value : undefined;
}

function factorOf(units: readonly (readonly [number, ...string[]])[], unit: string): number | undefined {
  return units.find(([, ...names]) => names.some((name) => name.toLowerCase() === unit.toLowerCase()))?.[0];
}

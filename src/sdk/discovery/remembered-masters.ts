/**
 * The masters that clients learned of, for their next start: by what each was told, the newest last. It depends on nothing:
 * what cannot be read was never there, and what cannot be written is learned again.
 */
import { readFileSync, statSync } from "node:fs";
import { replaceFileSync } from "../../util/files/replace-file.ts";

export interface RememberedMasters {
  readonly clusterId: string;
  /** Each as host:port. */
  readonly masters: readonly string[];
}

interface Entry extends RememberedMasters {
  readonly told: string;
}

const ENTRIES_MAX = 32;
/** Far above what is written. */
const BYTES_MAX = 64 * 1024;

/** What a client that was told these masters learned last. */
export function readRemembered(path: string, told: string): RememberedMasters | undefined {
  return readEntries(path).find((entry) => entry.told === told);
}

export function remember(path: string, told: string, { clusterId, masters }: RememberedMasters): void {
  const others = readEntries(path).filter((entry) => entry.told !== told);
  const entries: Entry[] = [...others, { told, clusterId, masters }].slice(-ENTRIES_MAX);
  const text = `${JSON.stringify(entries, undefined, 1)}\n`;
  if (text.length > BYTES_MAX || !isReplaceable(path)) return;
  // No home, one that is read-only, or a full disk: nobody misses it.
  attempt(() => replaceFileSync(path, text));
}

/** Not a device, a pipe or a directory: renaming would put a file in its place. */
function isReplaceable(path: string): boolean {
  return attempt(() => statSync(path, { throwIfNoEntry: false })?.isFile() ?? true) === true;
}

function readEntries(path: string): Entry[] {
  const read = attempt((): unknown => {
    const file = statSync(path);
    // Reading a pipe may never end.
    return file.isFile() && file.size <= BYTES_MAX ? JSON.parse(readFileSync(path, "utf8")) : [];
  });
  return Array.isArray(read) ? read.filter(isEntry) : [];
}

function attempt<T>(act: () => T): T | undefined {
  try {
    return act();
  } catch {
    return undefined;
  }
}

function isEntry(value: unknown): value is Entry {
  const { told, clusterId, masters } = (value ?? {}) as Partial<Record<keyof Entry, unknown>>;
  return typeof told === "string" && typeof clusterId === "string" && Array.isArray(masters) && masters.every((each) => typeof each === "string");
}

/** Reads Mesos flags from a file, or from a directory with one file for each flag. */
import { isUtf8 } from "node:buffer";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { decodeTextFile } from "../../util/text/decode-text-file.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { fileTrouble } from "../../util/base/file-errors.ts";
import { readInput } from "../input-file.ts";
import type { Io } from "../io.ts";
import { fromFlag, fromText, type MesosSetting } from "./parse-settings.ts";
import type { Daemon } from "./rules.ts";

const MAX_BYTES = 1024 * 1024;
/** Hidden files, and the copies that editors and package managers leave. */
const IGNORED = /^\.|~$|\.(?:bak|orig|rpmnew|rpmsave|dpkg-\w+)$/;

export async function readSettings(path: string, daemon: Daemon, io: Io): Promise<MesosSetting[]> {
  if (await isDirectory(path)) return readDirectory(path, io);
  const text = await readText(path, io);
  // Both daemons of Mesos' packages read /etc/mesos/zk.
  if (/^zk:\/\/\S+$/.test(text)) return [fromFlag(daemon === "master" ? "zk" : "master", text)];
  try {
    return fromText(text);
  } catch {
    throw new MesarchError("invalid", `${path} begins like JSON, but is not a response of Mesos' /flags endpoint`);
  }
}

async function readDirectory(directory: string, io: Io): Promise<MesosSetting[]> {
  const settings: MesosSetting[] = [];
  for (const name of await list(directory)) {
    const path = join(directory, name);
    if (name.startsWith("?")) settings.push(fromFlag(name.slice(1)));
    else if (!(await isDirectory(path))) settings.push(fromFlag(name, await readText(path, io)));
    else if (name === "attributes" || name === "resources") settings.push(fromFlag(name, await readEntries(path, io)));
  }
  return settings;
}

/** Each file is one attribute or resource. */
async function readEntries(directory: string, io: Io): Promise<string> {
  const entries: string[] = [];
  for (const name of await list(directory)) {
    const value = await readText(join(directory, name), io);
    if (value !== "") entries.push(`${name}:${value}`);
  }
  return entries.join(";");
}

async function list(directory: string): Promise<string[]> {
  const names = await readdir(directory).catch((error: unknown) => {
    throw new MesarchError("invalid", `${directory} cannot be read: ${fileTrouble(error)}`);
  });
  return names.filter((name) => !IGNORED.test(name)).sort();
}

async function isDirectory(path: string): Promise<boolean> {
  return path !== "-" && (await stat(path).catch(() => undefined))?.isDirectory() === true;
}

async function readText(path: string, io: Io): Promise<string> {
  const bytes = await readInput(path, io, MAX_BYTES);
  // The files in /proc, and copies of them, end each entry with a null byte. An entry is longer than one character.
  if (path.startsWith("/proc/") || (bytes.indexOf(0) > 1 && isUtf8(bytes))) return bytes.toString();
  try {
    return decodeTextFile(bytes).trim();
  } catch (error) {
    throw new MesarchError("invalid", `${path} cannot be read: ${fileTrouble(error)}`);
  }
}

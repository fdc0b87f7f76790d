/** Provides a container's name resolution files. The copies in an image would describe the machine that built it. */
import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { RunContainer } from "../../../core/interfaces/run-container.ts";
import { quote } from "../monitor/launch-script.ts";

const NAMES = ["resolv.conf", "hosts", "hostname"];
/** How much a container can add to its own files. No disk limit covers them, so they are in a tmpfs with a size. */
const WRITABLE_BYTES = 1024 * 1024;

export interface NameFileMounts {
  /** The source of each file, by its path in the container. */
  readonly files: Readonly<Record<string, string>>;
  /** Shell commands to run in the run's mount namespace, once its root is mounted. */
  readonly lines: readonly string[];
}

/**
 * `bundle` receives the container's own files, and `own` contains the host's, which need not have all of them.
 * A container with the root of the host gets no file that the host lacks, because its mount point would be created on the host.
 */
export async function prepareNameFiles(
  bundle: string,
  rootDirectory: string,
  { root, nameFiles }: RunContainer,
  hostEtc = "/etc",
): Promise<NameFileMounts> {
  const isOnHost = (name: string): boolean => existsSync(join(hostEtc, name));
  const placed = (from: string, names: readonly string[]): Record<string, string> =>
    Object.fromEntries(names.map((name) => [`/etc/${name}`, join(from, name)]));
  const unlinked = root === undefined ? [] : [removeLinks(join(rootDirectory, "etc"))];
  const hostFiles = root === undefined ? {} : placed(hostEtc, NAMES.filter(isOnHost));
  if (nameFiles === undefined) return { files: hostFiles, lines: unlinked };
  const [initial, memory] = [join(bundle, "initial-names"), join(bundle, "names")];
  for (const directory of [initial, memory]) await mkdir(directory, { recursive: true, mode: 0o700 });
  for (const [name, text] of Object.entries(nameFiles)) await writeFile(join(initial, name), text);
  const size = Object.values(nameFiles).reduce((sum, text) => sum + Buffer.byteLength(text), WRITABLE_BYTES);
  const names = Object.keys(nameFiles).filter((name) => root !== undefined || isOnHost(name));
  return {
    files: { ...hostFiles, ...placed(memory, names) },
    lines: [
      ...unlinked,
      `mount -t tmpfs -o size=${size},mode=700,nosuid,nodev,noexec names ${quote(memory)}`,
      `install -m 644 ${quote(initial)}/* ${quote(memory)}`,
    ],
  };
}

/**
 * The runtime would mount a file at the target of an image's symbolic link, where a volume such as a tmpfs at /run can hide it.
 * Nothing runs in the root yet, so `etc` cannot become a link to the host's directory after the test.
 */
function removeLinks(etc: string): string {
  const file = `${quote(etc)}/$name`;
  return `{ [ -L ${quote(etc)} ] || for name in ${NAMES.join(" ")}; do [ ! -L ${file} ] || rm ${file}; done; }`;
}

/**
 * Makes the host's TCP fall back to smaller segments when large packets vanish without an ICMP error. Otherwise etcd's heartbeats
 * still arrive while its log entries do not, so its leader keeps its term and commits nothing.
 */
import { readFile, writeFile } from "node:fs/promises";
import { HostFiles } from "./files.ts";
import type { HostPaths } from "./layout.ts";

export const MTU_PROBING = "net.ipv4.tcp_mtu_probing";
export const SYSCTL_FILE = "/etc/sysctl.d/60-mesarch.conf";
export const SYSCTL_TEXT: string = `# For mesarch: TCP keeps working on a link that loses large packets. To opt out, set 0 in ${SYSCTL_FILE}.\n${MTU_PROBING} = 1\n`;
const KERNEL_FILE = "/proc/sys/net/ipv4/tcp_mtu_probing";

export interface MtuProbing {
  /** Undefined if the kernel has no such setting. */
  readonly isOn: boolean | undefined;
  /** Whether `SYSCTL_FILE` turns it on. Undefined without that file. */
  readonly isWanted: boolean | undefined;
}

export async function readMtuProbing(): Promise<MtuProbing> {
  const [kernel, file] = await Promise.all([KERNEL_FILE, SYSCTL_FILE].map((path) => readFile(path, "utf8").catch(() => undefined)));
  return {
    isOn: kernel === undefined ? undefined : Number(kernel) > 0,
    isWanted: file === undefined ? undefined : /^[ \t]*net\.ipv4\.tcp_mtu_probing[ \t]*=[ \t]*[12]/m.test(file),
  };
}

/** Turns it on, now and for each boot. It never fails, because a container may not change the setting. `mesarch doctor` reports the result. */
export async function enableMtuProbing({ root }: HostPaths): Promise<void> {
  // An installation below another root does not own the machine.
  if (root !== "/") return;
  const { isOn, isWanted } = await readMtuProbing();
  if (isOn === undefined || isWanted === false) return;
  try {
    if (!isOn) await writeFile(KERNEL_FILE, "1");
    if (isWanted === undefined) await new HostFiles(true).write(SYSCTL_FILE, SYSCTL_TEXT, { mode: 0o644 });
  } catch {
    // The daemons work without it.
  }
}

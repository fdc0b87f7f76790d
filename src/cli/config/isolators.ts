/** The supported isolators, by their names in Apache Mesos. */
import type { Checked } from "../../core/model/checked.ts";

const KNOWN = [
  "cgroups/cpu",
  "cgroups/devices",
  "cgroups/mem",
  "cgroups/pids",
  "cgroups/all",
  "disk/du",
  "docker/runtime",
  "environment_secret",
  "filesystem/linux",
  "filesystem/posix",
  "gpu/nvidia",
  "linux/capabilities",
  "linux/devices",
  "linux/nnp",
  "linux/seccomp",
  "namespaces/ipc",
  "namespaces/pid",
  "network/cni",
  "network/ports",
  "posix/cpu",
  "posix/disk",
  "posix/mem",
  "posix/rlimits",
  "volume/host_path",
  "volume/sandbox_path",
  "volume/secret",
];

export function readIsolator(name: string): Checked<string> {
  if (KNOWN.includes(name)) return { ok: true, value: name };
  return { ok: false, error: `unknown isolator ${JSON.stringify(name)}; supported isolators: ${KNOWN.join(", ")}` };
}

/** Chooses which namespaces a container gets and which it shares. */
import type { Isolator } from "./configuration.ts";

export const namespaces: Isolator = (configuration, { container, isUnified }) => {
  const { hostname, domainname, network } = container;
  const { namespaces: own } = configuration.linux;
  own.push({ type: "mount" });
  // Without it the runtime mounts the host's whole cgroup v2 tree. In version 1 it mounts only the container's groups anyway.
  if ((container.cgroupNamespace ?? (isUnified === true ? "private" : "host")) === "private") own.push({ type: "cgroup" });
  if (container.sharesProcesses !== true) own.push({ type: "pid" });
  if (container.sharesMemory !== true) own.push({ type: "ipc", ...(container.groupIpc && { path: container.groupIpc.namespace }) });
  // A container on the host's network also has the host's name, unless it requests another.
  const sharesHostname = container.sharesHostname ?? network === undefined;
  if (hostname !== undefined || domainname !== undefined || !sharesHostname) own.push({ type: "uts" });
  if (hostname !== undefined) configuration.hostname = hostname;
  // runc supports the field `domainname` only since 1.2.
  if (domainname !== undefined) (configuration.linux.sysctl ??= {})["kernel.domainname"] = domainname;
  if (network !== undefined) own.push({ type: "network", path: network.namespace });
};

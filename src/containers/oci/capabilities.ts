/** What a container may do of what is root's alone. */
import type { Isolator } from "./configuration.ts";

/** What programs that begin as root need to set themselves up; none of it reaches beyond the container. */
const USUAL = [
  "AUDIT_WRITE",
  "CHOWN",
  "DAC_OVERRIDE",
  "FOWNER",
  "FSETID",
  "KILL",
  "MKNOD",
  "NET_BIND_SERVICE",
  "NET_RAW",
  "SETFCAP",
  "SETGID",
  "SETPCAP",
  "SETUID",
  "SYS_CHROOT",
].map((name) => `CAP_${name}`);

export const capabilities: Isolator = ({ process }, { container, user, ownCapabilities }) => {
  const { bounding, effective } = container.capabilities ?? {};
  const allowed = (names: Iterable<string>): string[] => [...names].filter((name) => ownCapabilities.has(name));
  const { addedCapabilities: added = [], droppedCapabilities } = container;
  const dropped = new Set(droppedCapabilities);
  const isEach = container.isPrivileged === true || added.includes("CAP_ALL");
  const given = dropped.has("CAP_ALL") ? [] : (bounding ?? effective ?? USUAL).filter((name) => !dropped.has(name));
  const most = allowed(isEach ? [...ownCapabilities].filter((name) => !dropped.has(name)) : new Set([...given, ...added]));
  // As after any change to a user who is not root, unless they are asked for.
  const now = effective === undefined ? (user.uid === 0 ? most : []) : allowed(effective);
  Object.assign(process.capabilities, { bounding: most, effective: now, permitted: now });
  // Kept by what a user other than root executes.
  if (effective !== undefined) Object.assign(process.capabilities, { inheritable: now, ambient: now });
};

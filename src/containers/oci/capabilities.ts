/** What a container may do of what is root's alone. */
import { MesarchError } from "../../base/errors.ts";
import { DEFAULT_CAPABILITIES } from "../../model/privileges.ts";
import type { RunContainer } from "../../ports/run-container.ts";
import type { Isolator } from "./configuration.ts";

/** Throws `refused` if the container requests a capability by name that the agent cannot pass on. */
export function checkCapabilities({ capabilities: listed, addedCapabilities = [] }: RunContainer, ownCapabilities: ReadonlySet<string>): void {
  const missing = [...(listed?.effective ?? []), ...addedCapabilities].find((name) => name !== "CAP_ALL" && !ownCapabilities.has(name));
  if (missing === undefined) return;
  throw new MesarchError("refused", `the capability ${missing} is not available on this host`, {
    remedy: "The agent lacks it, or the kernel is too old for it.",
  });
}

export const capabilities: Isolator = ({ process }, { container, user, ownCapabilities }) => {
  const { bounding, effective } = container.capabilities ?? {};
  const allowed = (names: Iterable<string>): string[] => [...names].filter((name) => ownCapabilities.has(name));
  const { addedCapabilities: added = [], droppedCapabilities } = container;
  const dropped = new Set(droppedCapabilities);
  const isEach = container.isPrivileged === true || added.includes("CAP_ALL");
  const given = dropped.has("CAP_ALL") ? [] : (bounding ?? effective ?? DEFAULT_CAPABILITIES).filter((name) => !dropped.has(name));
  const most = allowed(isEach ? [...ownCapabilities].filter((name) => !dropped.has(name)) : new Set([...given, ...added]));
  // As after any change to a user who is not root, unless they are asked for.
  const now = effective === undefined ? (user.uid === 0 ? most : []) : allowed(effective);
  Object.assign(process.capabilities, { bounding: most, effective: now, permitted: now });
  // Kept by what a user other than root executes.
  if (effective !== undefined) Object.assign(process.capabilities, { inheritable: now, ambient: now });
};

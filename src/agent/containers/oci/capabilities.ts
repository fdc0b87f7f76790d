/** Sets the Linux capabilities of a container. */
import { MesarchError } from "../../../util/base/errors.ts";
import { DEFAULT_CAPABILITIES } from "../../../core/model/containers/privileges.ts";
import type { RunContainer } from "../../../core/interfaces/run-container.ts";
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
  const grantsAll = container.isPrivileged === true || added.includes("CAP_ALL");
  const given = dropped.has("CAP_ALL") ? [] : (bounding ?? effective ?? DEFAULT_CAPABILITIES).filter((name) => !dropped.has(name));
  const boundingSet = allowed(grantsAll ? [...ownCapabilities].filter((name) => !dropped.has(name)) : new Set([...given, ...added]));
  // A user other than root starts without capabilities, as after setuid, unless the task requests them.
  const effectiveSet = effective === undefined ? (user.uid === 0 ? boundingSet : []) : allowed(effective);
  Object.assign(process.capabilities, { bounding: boundingSet, effective: effectiveSet, permitted: effectiveSet });
  // Ambient capabilities survive an exec by a user other than root.
  if (effective !== undefined) Object.assign(process.capabilities, { inheritable: effectiveSet, ambient: effectiveSet });
};

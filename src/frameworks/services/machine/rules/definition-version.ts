import type { Service } from "../state.ts";

/** Returns the version that last changed more than the number of instances. A command follows that version. */
export function definitionVersionOf({ versions, record }: Service): string {
  const current = versions.get(record.version);
  if (current?.isScaling !== true) return record.version;
  return [...versions.values()].findLast(({ isScaling }) => isScaling !== true)?.version ?? current.runVersion;
}

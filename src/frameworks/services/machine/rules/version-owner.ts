import type { Owner } from "../../../../sdk/index.ts";
import type { Service } from "../state.ts";

/** The owner with the rights with which this run version was applied. */
export function ownerFor({ record }: Service, runVersion: string): Owner {
  return record.earlierOwners?.[runVersion] ?? record.owner;
}

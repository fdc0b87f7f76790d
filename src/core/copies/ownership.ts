/** To whom volumes belong, and who may read them (21.1, 21.8). */
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { Resource } from "../../wire/gen/mesos/v1/mesos.ts";
import type { Ownership } from "../interfaces/copy-transport.ts";
import { labelledOwner, ownerOfTask } from "../model/access/task-owner.ts";

/** Accepts the old and the new format of reservations. */
export function ownershipOf({ reservations, reservation, role = "*" }: Resource): Ownership {
  const levels = reservations.length > 0 ? reservations : [{ ...reservation, role }];
  const owner = levels.map(({ labels }) => labelledOwner(labels)).findLast((each) => each !== undefined);
  return { role: levels.at(-1)!.role ?? role, principal: levels.at(-1)!.principal ?? "", owner: owner ?? "" };
}

export function isSameOwnership(a: Ownership, b: Ownership): boolean {
  return a.role === b.role && a.principal === b.principal && a.owner === b.owner;
}

/** A reservation without a principal, such as a static one, belongs to every framework of its role. */
export function mayRead(
  { role, framework, task }: Pick<TaskAccepted, "role" | "framework" | "task">,
  volume: Ownership,
  reservedFor?: string,
): boolean {
  const principal = volume.principal === "" ? "" : (framework?.principal ?? "");
  return isSameOwnership({ role, principal, owner: reservedFor ?? ownerOfTask(task) ?? "" }, volume);
}

/** Resources as operators of Mesos are told them: with the role each is allocated to, and reservations in both formats. */
import { UNRESERVED } from "../../../model/resources/resource-entries.ts";
import { Resources } from "../../../model/resources/resources.ts";
import type { Resource } from "../../../wire/gen/mesos/v1/mesos.ts";

export function reported(resources: Resources): Resource[] {
  return resources.toMesos({ reservations: "both" });
}

/** What is allocated or offered in several roles. */
export function allocated(parts: Iterable<{ readonly role: string; readonly resources: Resources }>): Resource[] {
  const byRole = new Map<string, Resources[]>();
  for (const { role, resources } of parts) {
    const own = byRole.get(role);
    if (own === undefined) byRole.set(role, [resources]);
    else own.push(resources);
  }
  return [...byRole].flatMap(([role, own]) => Resources.sum(own).toMesos({ reservations: "both", allocationRole: role }));
}

/** Over several agents only scalars can be added up. `amounts`: thousandths by name. */
export function scalars(amounts: Iterable<readonly [string, number]>): Resources {
  return Resources.of([...amounts].map(([name, value]) => ({ kind: "scalar", name, role: UNRESERVED, value })));
}

/** Resources as the Mesos operator API reports them: with their allocation role, and with reservations in both formats. */
import { UNRESERVED } from "../../model/resources/resource-entries.ts";
import { Resources } from "../../model/resources/resources.ts";
import type { Resource } from "../../../wire/gen/mesos/v1/mesos.ts";

export function reported(resources: Resources): Resource[] {
  return resources.toMesos({ reservations: "both" });
}

/** Sums allocated or offered resources by role. */
export function allocated(parts: Iterable<{ readonly role: string; readonly resources: Resources }>): Resource[] {
  const byRole = new Map<string, Resources[]>();
  for (const { role, resources } of parts) {
    const own = byRole.get(role);
    if (own === undefined) byRole.set(role, [resources]);
    else own.push(resources);
  }
  return [...byRole].flatMap(([role, own]) => Resources.sum(own).toMesos({ reservations: "both", allocationRole: role }));
}

/** Only scalars can be summed across agents. `amounts` has thousandths by resource name. */
export function scalars(amounts: Iterable<readonly [string, number]>): Resources {
  return Resources.of([...amounts].map(([name, value]) => ({ kind: "scalar", name, role: UNRESERVED, value })));
}

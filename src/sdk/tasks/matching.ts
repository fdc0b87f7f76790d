/** Matches tasks with offers by the rule that the master and the agent apply (`core/model/resources/fits.ts`). */
import { assign, isExact, remainderAfter, timesFitting } from "../../core/model/resources/fits.ts";
import { entriesFromMesos } from "../../core/model/resources/mesos-resources.ts";
import { type MesosForm, type ResourceEntry, Resources } from "../../core/model/resources/resources.ts";
import { type Resource, Value_Type } from "../../wire/gen/mesos/v1/mesos.ts";

export { isExact };

/** Leaves out what only Apache Mesos offers, and invalid resources of a task: the master reports those with the reason. */
export function readable(resources: readonly Resource[]): Resources {
  return Resources.of(resources.flatMap(entriesOf));
}

/** The format in which these resources were offered. */
export function formOf(offered: readonly Resource[]): MesosForm {
  const isRefined = offered.some(({ reservations }) => reservations.length > 0) || offered.every(({ role }) => role === undefined);
  return { allocationRole: offered[0]?.allocationInfo?.role, reservations: isRefined ? "refined" : "role" };
}

/**
 * How many times all lists in `each` fit into the offer.
 *
 * @param once is taken a single time, and exactly as written: all tasks of an executor must describe it identically.
 */
export function countFitting(offered: readonly Resource[], each: readonly (readonly Resource[])[], once: readonly Resource[]): number {
  const available = remainderAfter(readable(offered), readable(once));
  let [exact, plain] = [Resources.none, Resources.none];
  for (const resources of each) {
    const [ownExact, ownPlain] = split(resources);
    // Two members cannot have the same port, item or volume.
    if (exact.meets(ownExact.exclusive()) || plain.meets(ownPlain)) return 0;
    [exact, plain] = [exact.add(ownExact), plain.add(ownPlain)];
  }
  return available === undefined ? 0 : timesFitting(available, exact, plain);
}

/**
 * Rewrites the plain resources in each list so that they name the reservations of the offer. Returns undefined if the
 * lists fit as they are written, or if they do not fit at all; the master then decides.
 *
 * @param fixed is taken exactly as written.
 */
export function assignAll(
  offered: readonly Resource[],
  lists: readonly (readonly Resource[])[],
  fixed: readonly Resource[],
): Resource[][] | undefined {
  const available = readable(offered);
  if (!available.hasReservations || available.contains(readable([...lists.flat(), ...fixed]))) return undefined;
  let rest = remainderAfter(available, readable([...lists.flat().filter(isExact), ...fixed]));
  const assigned: Resource[][] = [];
  for (const resources of lists) {
    const plain = Resources.fromMesos(resources.filter((resource) => !isExact(resource)));
    const taken = rest !== undefined && plain.ok ? assign(rest, plain.value) : undefined;
    if (!(taken instanceof Resources)) return undefined;
    rest = rest?.subtract(taken);
    assigned.push([...resources.filter(isExact), ...taken.toMesos(formOf(offered))]);
  }
  return assigned;
}

function split(resources: readonly Resource[]): [exact: Resources, plain: Resources] {
  return [readable(resources.filter(isExact)), readable(resources.filter((resource) => !isExact(resource)))];
}

function entriesOf(resource: Resource): ResourceEntry[] {
  const { scalar, ranges, type = scalar ? Value_Type.SCALAR : ranges ? Value_Type.RANGES : Value_Type.SET } = resource;
  const entries = entriesFromMesos([{ ...resource, type }]);
  return entries.ok ? entries.value : [];
}

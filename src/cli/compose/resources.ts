/** Reads the reservations and limits of a service, in `deploy.resources` and in their older keys. */
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";
import type { Keys } from "./report.ts";
import { readMebibytes } from "./values.ts";

/** Small reservations let a whole project fit on a small host. With this limit, a JVM chooses a heap of 512 MiB. */
const DEFAULTS = { cpus: 0.1, mem: 256, memLimit: 2_048 } as const;

interface Amounts {
  readonly cpus?: number | undefined;
  readonly mem?: number | undefined;
}

/** As in Docker, zero is the same as no value. */
export function readResources(draft: Draft, deploy: Keys | undefined): void {
  const { keys } = draft;
  const given = deploy?.object("resources", (resources) => ({
    limits: resources.object("limits", (each) => {
      each.read("pids", (field) => draft.addParameter(field, "pids-limit"));
      return readAmounts(each);
    }),
    reservations: resources.object("reservations", (each) => {
      each.unsupported("devices", "For GPUs, use x-mesarch: { gpus: 1 }, and mount the driver's libraries.");
      each.unsupported("generic_resources", "Choose the hosts with placement.constraints.");
      return readAmounts(each);
    }),
  }));
  const either = (key: string, read: (field: Field) => number, other: number | undefined): number | undefined => {
    const own = keys.read(key, (field) =>
      other && other !== read(field) ? field.refuse("contradicts deploy.resources", "Remove it.") : read(field),
    );
    return own || other || undefined;
  };
  const cpuLimit = either("cpus", readCpus, given?.limits?.cpus);
  const memLimit = either("mem_limit", readMebibytes, given?.limits?.mem);
  const reserved = { cpus: given?.reservations?.cpus, mem: either("mem_reservation", readMebibytes, given?.reservations?.mem) };
  const cpus = reserved.cpus || Math.min(DEFAULTS.cpus, cpuLimit ?? Infinity);
  const mem = reserved.mem ?? Math.min(DEFAULTS.mem, memLimit ?? Infinity);
  const resourceLimits = { cpus: cpuLimit ?? "unlimited", mem: memLimit ?? Math.max(DEFAULTS.memLimit, 2 * mem) };
  if (cpus > (cpuLimit ?? Infinity) || mem > resourceLimits.mem) {
    draft.project.report.refuse(deploy?.get("resources") ?? keys.self, "reserves more than its limit", "Raise the limit.");
  }
  Object.assign(draft.fields, { cpus, mem, resourceLimits });
  const cpuTarget = reserved.cpus ? undefined : fieldAt(keys.self, "x-mesarch.autoscale.cpuPercent");
  if (cpuTarget !== undefined) {
    const remedy = "Set deploy.resources.reservations.cpus to what a busy instance uses.";
    draft.project.report.warn(cpuTarget, `is a share of the reserved cpus, which are only ${cpus} by default`, remedy);
  }
  const defaults = [
    ...(reserved.cpus ? [] : [`${cpus} cpus reserved`]),
    ...(reserved.mem ? [] : [`${mem} MiB reserved`]),
    ...(memLimit ? [] : [`at most ${resourceLimits.mem} MiB`]),
  ];
  if (defaults.length > 0) draft.notes.push(`defaults for deploy.resources: ${defaults.join(", ")}`);
}

function readAmounts(keys: Keys): Amounts {
  return { cpus: keys.read("cpus", readCpus), mem: keys.read("memory", readMebibytes) };
}

function readCpus(field: Field): number {
  return field.number({ max: 100_000 });
}

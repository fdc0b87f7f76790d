/** Reads the reservations and limits of a service, in `deploy.resources` and in their older keys. */
import { parseDockerSize } from "../../core/model/containers/docker-values.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";
import type { Keys } from "./report.ts";
import { readMebibytes } from "./values.ts";
import { COMPOSE_RESERVATIONS } from "../../frameworks/services/definitions/compose-defaults.ts";

/** The memory limit that the releases up to 0.4.0 gave a service without one, in MiB. */
export function earlierMemoryLimit(reserved: number): number {
  return Math.max(2_048, 2 * reserved);
}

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
  const memLimit = either("mem_limit", readMebibytes, given?.limits?.mem) ?? limitFromSwap(draft);
  const reserved = { cpus: given?.reservations?.cpus, mem: either("mem_reservation", readMebibytes, given?.reservations?.mem) };
  const cpus = reserved.cpus || Math.min(COMPOSE_RESERVATIONS.cpus, cpuLimit ?? Infinity);
  const mem = reserved.mem ?? Math.min(draft.project.defaultMemReservation ?? COMPOSE_RESERVATIONS.mem, memLimit ?? Infinity);
  const keptLimit = memLimit === undefined ? keptMemoryLimit(draft, mem) : undefined;
  const resourceLimits = { cpus: cpuLimit ?? "unlimited", mem: memLimit ?? keptLimit ?? "unlimited" };
  if (cpus > (cpuLimit ?? Infinity) || mem > (memLimit ?? Infinity)) {
    draft.project.report.refuse(deploy?.get("resources") ?? keys.self, "reserves more than its limit", "Raise the limit.");
  }
  Object.assign(draft.fields, { cpus, mem, resourceLimits });
  if (!draft.project.hasOldDefaults || draft.deployed?.raiseOpenFileLimit === true) draft.fields["raiseOpenFileLimit"] = true;
  const cpuTarget = reserved.cpus ? undefined : fieldAt(keys.self, "x-mesarch.autoscale.cpuPercent");
  if (cpuTarget !== undefined) {
    const remedy = "Set deploy.resources.reservations.cpus to what a busy instance uses.";
    draft.project.report.warn(cpuTarget, `is a share of the reserved cpus, which are only ${cpus} by default`, remedy);
  }
  const defaults = [...(reserved.cpus ? [] : [`${cpus} cpus reserved`]), ...(reserved.mem ? [] : [`${mem} MiB reserved`])];
  if (keptLimit !== undefined) defaults.push(`at most ${keptLimit} MiB as deployed (mem_limit changes that)`);
  if (defaults.length > 0) draft.notes.push(`defaults for deploy.resources: ${defaults.join(", ")}`);
}

/** The unchanged file of a project with old defaults must not restart its services. */
function keptMemoryLimit({ project, deployed }: Draft, reserved: number): number | undefined {
  const limit = earlierMemoryLimit(reserved);
  return project.hasOldDefaults && deployed?.resourceLimits?.mem === limit ? limit : undefined;
}

/** Docker refuses a limit for memory and swap together without one for memory. Earlier releases accepted that. */
function limitFromSwap({ keys, project }: Draft): number | undefined {
  const field = fieldAt(keys.self, "memswap_limit");
  const mebibytes = field?.node.kind === "scalar" ? Math.floor((parseDockerSize(String(field.node.value)) ?? 0) / 2 ** 20) : 0;
  if (field === undefined || mebibytes === 0) return undefined;
  project.report.warn(field, "also limits the memory, because there is no mem_limit", "Set mem_limit.");
  return mebibytes;
}

function readAmounts(keys: Keys): Amounts {
  return { cpus: keys.read("cpus", readCpus), mem: keys.read("memory", readMebibytes) };
}

function readCpus(field: Field): number {
  return field.number({ max: 100_000 });
}

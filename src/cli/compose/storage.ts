/** Decides where the volumes of a project are stored, before its services are translated, and defines the holders of shared volumes. */
import { KEEP_OWNERS_LABEL } from "../../core/model/labels.ts";
import { plainValueOf } from "../../frameworks/common/documents/document.ts";
import { Field } from "../../frameworks/common/documents/field.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { VOLUMES_LABEL } from "../../frameworks/services/definitions/default-sizes.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { IDLE_COMMAND } from "../../frameworks/services/definitions/idle-holder.ts";
import { readDurability } from "../../frameworks/services/definitions/read-durability.ts";
import type { Json } from "../../frameworks/services/definitions/write-app.ts";
import type { Draft, Project } from "./draft.ts";
import { checkExternalVolumes } from "./external-volumes.ts";
import { namesPath } from "./local-content.ts";
import { chooseStores, type Store } from "./sharing.ts";
import { type Layout, layOut } from "./store-layout.ts";
import { HOLDER_VOLUME, isGeneratedHolder } from "./stores.ts";
import { findUses, readMounts } from "./volume-uses.ts";

export interface Holder {
  readonly definition: Json;
  readonly deployed: App | undefined;
  readonly guests: readonly Draft[];
}

/** `inactive` are the deployed services that the files have in other profiles. */
export function planStorage(project: Project, drafts: readonly Draft[], inactive: readonly Draft[], isClusterKnown: boolean): Holder[] {
  readMounts(drafts);
  const uses = findUses(drafts);
  for (const use of uses) use.draft.uses.set(use.mount, use);
  for (const given of project.overwrite?.filter((path) => !uses.some((use) => namesPath(path, use))) ?? []) {
    project.report.refuse(project.keys.require("services"), `--overwrite ${given} names no writable local path`, "Use the source of such a mount.");
  }
  const stores = chooseStores(project, uses, drafts);
  checkExternalVolumes(project, uses, stores, isClusterKnown);
  warnOfIdleHolders(project, stores, inactive);
  return stores.flatMap((store) => {
    const { id, owner, deployed, guests } = store;
    const layout = layOut(project, store);
    for (const [use, placement] of layout.placements) use.draft.placements.set(use.mount, placement);
    const isGenerated = owner === undefined && (deployed === undefined || isGeneratedHolder(deployed) || store.becomesHolder === true);
    const unlisted = inactive.filter((draft) => deployed !== undefined && draft.deployed!.volumesFrom === deployed.id);
    const durability = guests.length + unlisted.length === 0 ? undefined : commonDurability(project, store, unlisted);
    if (isGenerated && durability === undefined) warnOfLostDurability(project, store);
    for (const guest of guests) {
      guest.fields["volumesFrom"] = id;
      // It must not start beside the instance that had its data before a rename.
      if (isGenerated && wasRenamed(layout.volumes))
        guest.fields["dependencies"] = [...((guest.fields["dependencies"] as string[] | undefined) ?? []), id];
      if (store.becomesHolder === true)
        guest.notes.push(`continues with the data of ${project.name}/${id}, which stops, and only holds the volumes from now on`);
      guest.notes.push(`runs on the host of ${project.name}/${id}, which holds its volumes${isGenerated ? "" : ", and restarts with it"}`);
    }
    if (owner !== undefined) {
      owner.layout = layout;
      if (durability !== undefined) owner.fields["durability"] = plainValueOf(durability.node);
    } else if (!isGenerated) {
      const message = `its volumes are in ${project.name}/${id}, which is not among the active services`;
      project.report.warn(guests[0]!.keys.self, message, "Do not remove that service.");
    }
    return isGenerated ? [{ definition: holderOf(id, layout, durability), deployed, guests }] : [];
  });
}

/** Whether these volumes of a holder were once those of a Compose service. */
function wasRenamed(volumes: Layout["volumes"]): boolean {
  return volumes[0]?.containerPath !== HOLDER_VOLUME;
}

function holderOf(id: string, { volumes, labels }: Layout, durability: Field | undefined): Json {
  return {
    id,
    cmd: IDLE_COMMAND,
    instances: 1,
    cpus: 0.01,
    mem: 32,
    portDefinitions: [],
    routes: [],
    labels: wasRenamed(volumes) ? { [VOLUMES_LABEL]: "{}", ...labels, [KEEP_OWNERS_LABEL]: "true" } : labels,
    container: { type: "MESOS", volumes },
    ...(durability !== undefined && { durability: plainValueOf(durability.node) }),
  };
}

/** Call this after the guests have been translated. */
export function holderDefinition({ definition, deployed, guests }: Holder, role: string | undefined): Json {
  const constraints = constraintsOf(guests);
  const ownRoles = guests.flatMap(({ keys }) => fieldAt(keys.self, "x-mesarch.role")?.string() ?? []).sort();
  // The role of a service with volumes cannot change.
  const chosen = role ?? (deployed === undefined ? ownRoles[0] : deployed.role);
  return { ...definition, ...(chosen !== undefined && { role: chosen }), ...(constraints.length > 0 && { constraints }) };
}

/** Guests run where their holder does, so it must meet their choices of hosts. */
function constraintsOf(guests: readonly Draft[]): string[][] {
  const all = guests.flatMap(({ constraints, keys }) => {
    const own = fieldAt(keys.self, "x-mesarch.constraints");
    return [...constraints, ...(own?.node.kind === "list" ? (plainValueOf(own.node) as string[][]) : [])];
  });
  const choices = all.filter(
    (constraint) => Array.isArray(constraint) && constraint.length === 3 && ["IS", "LIKE", "UNLIKE", "CLUSTER"].includes(constraint[1]!),
  );
  return [...new Set(choices.map((constraint) => JSON.stringify(constraint)))].sort().map((text) => JSON.parse(text) as string[]);
}

function commonDurability({ report }: Project, { owner, guests }: Store, inactive: readonly Draft[]): Field | undefined {
  const fields = [...(owner === undefined ? [] : [owner]), ...guests, ...inactive].flatMap(
    ({ keys }) => fieldAt(keys.self, "x-mesarch.durability") ?? [],
  );
  const values = fields.map(({ node, path }) => {
    const field = new Field(node, path);
    const value = report.attempt(() => readDurability(field));
    for (const problem of field.warnings) report.addError(problem);
    return JSON.stringify(value);
  });
  for (const [index, field] of fields.entries()) {
    if (values[index] === values[0]) continue;
    report.refuse(field, `differs from ${fields[0]!.path}, but these services share their volumes`, "Keep only one of the two.");
  }
  return fields[0];
}

function warnOfLostDurability({ report, keys }: Project, { deployed }: Store): void {
  if (deployed?.durability === undefined) return;
  const message = `${deployed.id.slice(1)} will have no copy and no backups, because none of its services has x-mesarch.durability`;
  report.warn(keys.require("services"), message, "To keep them, add it to one of those services.");
}

function warnOfIdleHolders({ deployed, kept, report, keys }: Project, stores: readonly Store[], inactive: readonly Draft[]): void {
  for (const app of deployed.values()) {
    if (!isGeneratedHolder(app) || kept.has(app) || stores.some((store) => store.deployed === app)) continue;
    if (inactive.some((draft) => draft.deployed!.volumesFrom === app.id)) continue;
    const message = `${app.id.slice(1)} has the data of volumes that no active service mounts`;
    report.warn(
      keys.require("services"),
      message,
      "Mount them under the same names again. Otherwise --prune removes it, and mesarch data kept lists that data.",
    );
  }
}

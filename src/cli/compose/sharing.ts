/** Groups the services that share volumes, and chooses the store of each group. Data never moves from one store to another. */
import { basename } from "node:path";
import { type App, isStateful, persistentVolumes } from "../../frameworks/services/definitions/app.ts";
import { listedVolumesOf } from "../../frameworks/services/definitions/default-sizes.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import { keptImagePaths } from "../../frameworks/services/definitions/image-volumes.ts";
import type { Draft, Project } from "./draft.ts";
import { isOmitted, isRenamed, type Problem, renameProblemOf, startAgainAdvice } from "./renames.ts";
import { describeKey, HOLDER_VOLUME, isGeneratedHolder, keysIn, overlaps } from "./stores.ts";
import type { VolumeUse } from "./volume-uses.ts";

export interface Store {
  /** The last part of its id. */
  readonly id: string;
  /** Undefined for a generated holder, and for a deployed service that the files do not have. */
  readonly owner: Draft | undefined;
  readonly deployed: App | undefined;
  /** `deployed` was renamed, and becomes a generated holder; see renames.ts. */
  readonly becomesHolder?: boolean;
  readonly guests: readonly Draft[];
  readonly uses: readonly VolumeUse[];
}

export function chooseStores(project: Project, all: readonly VolumeUse[], drafts: readonly Draft[]): Store[] {
  const uses = all.filter((use) => use.host === undefined && use.draft.check(() => canBeStored(use, all)));
  const connected = groupsOf(uses, (a, b) => a.draft === b.draft || areShared(a, b));
  for (const use of uses) checkPerInstance(use);
  const byRank = Object.values(Object.groupBy(project.deployed.values(), (app) => rankOf(project, app, drafts))) as App[][];
  const candidatesFor = (use: VolumeUse): App[] => byRank.find((apps) => apps.some((app) => hasKey(app, use))) ?? [];
  const homes = new Map(connected.flatMap((group) => group.map((use) => [use, homesOf(candidatesFor(use), use, group)])));
  const groups = groupsOf(uses, (a, b) => a.draft === b.draft || areShared(a, b) || homes.get(a)!.some((app) => homes.get(b)!.includes(app)));
  const taken = new Set([...project.listed, ...project.deployed.keys()]);
  const stores = groups.flatMap((group): Store[] => {
    const members = [...new Set(group.map(({ draft }) => draft))];
    const found = new Set([...group.flatMap((use) => homes.get(use)!), ...members.flatMap(({ deployed }) => (hasData(deployed) ? [deployed] : []))]);
    const [deployed, second] = found;
    if (second !== undefined) return refuse(group, members, conflictOf(group, deployed!, second, homes));
    const isAlone = members.length === 1 && !group.some(needsHolder);
    if (deployed === undefined && !isAlone) return [{ id: newHolderId(group, taken), owner: undefined, deployed, guests: members, uses: group }];
    const id = deployed === undefined ? members[0]!.id : basename(deployed.id);
    const owner = drafts.find((draft) => draft.id === id);
    // The framework keeps the anonymous volumes of a service that is no guest, like those of its image.
    const stored = group.filter((use) => use.kind !== "anonymous" || use.draft !== owner || all.some((other) => isSameVolume(use, other)));
    const becomesHolder = deployed !== undefined && isOmitted(project, deployed) && isRenamed(project, deployed, members);
    const store = { id, owner, deployed, becomesHolder, guests: members.filter((draft) => draft !== owner), uses: stored };
    const problem = problemOf(project, store);
    return problem === undefined ? [store] : refuse(group, members, problem);
  });
  // A service keeps its persistent volume when its last local path becomes read-only or is removed.
  const kept = drafts.filter(({ deployed }) => listedVolumesOf(deployed).size > 0 && !isGeneratedHolder(deployed!));
  const idle = kept.map((owner) => ({ id: owner.id, owner, deployed: owner.deployed, guests: [], uses: [] }));
  const staying = drafts.flatMap((draft): Store[] => {
    const deployed = uses.some((use) => use.draft === draft) ? undefined : holderOfImageData(draft);
    if (deployed === undefined) return [];
    return [{ id: basename(deployed.id), owner: drafts.find((each) => each.deployed === deployed), deployed, guests: [draft], uses: [] }];
  });
  return joinStores([...stores.filter((store) => store.uses.length > 0), ...idle, ...staying]).filter(checkGuests);
}

/** A service can have a volume of its own, and hold another one only for its guests. */
function joinStores(stores: readonly Store[]): Store[] {
  return Array.from(Map.groupBy(stores, ({ id }) => id).values(), (parts) => ({
    ...parts[0]!,
    guests: parts.flatMap(({ guests }) => guests),
    uses: parts.flatMap(({ uses }) => uses),
  }));
}

function canBeStored(use: VolumeUse, all: readonly VolumeUse[]): boolean {
  const { draft, mount, kind } = use;
  // Each instance has its own anonymous volume.
  if (kind === "anonymous") return (draft.kind === "replicated" && draft.replicas <= 1) || all.some((other) => isSameVolume(use, other));
  if (draft.kind === "global") {
    mount.field.refuse(
      `a global service cannot have a ${kind === "named" ? "named volume" : "writable local path"}`,
      "Use an absolute path on the hosts.",
    );
  }
  if (draft.kind === "step" && use.perInstance === true) mount.field.refuse("a release step cannot have a volume of its own", "Remove perInstance.");
  return true;
}

function isSameVolume(a: VolumeUse, b: VolumeUse): boolean {
  return a.draft !== b.draft && a.key === b.key;
}

function areShared(a: VolumeUse, b: VolumeUse): boolean {
  return a.perInstance !== true && overlaps(a.key, b.key);
}

function needsHolder({ draft, perInstance }: VolumeUse): boolean {
  return perInstance !== true && (draft.kind === "step" || draft.replicas > 1);
}

function hasKey(app: App, use: VolumeUse): boolean {
  return keysIn(app).some((key) => overlaps(key, use.key));
}

function hasData(app: App | undefined): app is App {
  return app !== undefined && isStateful(app);
}

/** The connected components, in the order of their first items. */
function groupsOf<T>(items: readonly T[], areConnected: (a: T, b: T) => boolean): T[][] {
  const left = new Set(items);
  const groups: T[][] = [];
  for (const first of left) {
    const group = [first];
    left.delete(first);
    for (const member of group) for (const other of left) if (areConnected(member, other) && left.delete(other)) group.push(other);
    groups.push(group);
  }
  return groups;
}

/** The lower it is, the sooner a service's data is used. Earlier releases gave a renamed service a new volume of the same name. */
function rankOf({ deployed, kept }: Project, app: App, drafts: readonly Draft[]): number {
  const isActive = drafts.some((draft) => draft.deployed === app);
  if (kept.has(app)) return isActive ? 0 : 2;
  return isActive || isGeneratedHolder(app) || deployed.values().some(({ volumesFrom }) => volumesFrom === app.id) ? 0 : 1;
}

/** A volume for each instance cannot be shared, so it stays behind when its service gets another name. */
function checkPerInstance({ draft, mount, key, perInstance }: VolumeUse): void {
  const { project } = draft;
  if (perInstance !== true || draft.deployed !== undefined) return;
  const old = project.deployed.values().find((app) => isOmitted(project, app) && keysIn(app).includes(key));
  const problem = old && renameProblemOf(project, old, true);
  if (problem !== undefined) draft.check(() => mount.field.refuse(problem.message, problem.remedy));
}

/** The deployed services that have data of the volume. After a rename, another service can have an older volume of the same name. */
function homesOf(deployed: readonly App[], use: VolumeUse, group: readonly VolumeUse[]): App[] {
  if (use.perInstance === true) return [];
  const all = deployed.filter((app) => hasKey(app, use));
  const users = group.filter(({ key }) => overlaps(key, use.key)).map(({ draft }) => draft.deployed);
  const inUse = all.filter((app) => users.some((user) => user === app || user?.volumesFrom === app.id));
  const holder = holderOfImageData(use.draft);
  return [...(inUse.length > 0 && use.kind === "named" ? inUse : all), ...(holder === undefined ? [] : [holder])];
}

/** The framework keeps the `VOLUME`s of a guest's image in its holder, so it must stay that holder's guest. */
function holderOfImageData({ project, deployed, keys }: Draft): App | undefined {
  const choice = fieldAt(keys.self, "x-mesarch.imageVolumes")?.node;
  const isDisposable = choice?.kind === "scalar" && String(choice.value) === "false";
  if (deployed?.volumesFrom === undefined || isDisposable || keptImagePaths(deployed).length === 0) return undefined;
  return project.deployed.get(basename(deployed.volumesFrom));
}

function conflictOf(group: readonly VolumeUse[], first: App, second: App, homes: ReadonlyMap<VolumeUse, readonly App[]>): Problem {
  const describe = (app: App): string => {
    const use = group.find((each) => homes.get(each)!.includes(app) && keysIn(app).some((key) => overlaps(key, each.key)));
    return `${app.id.slice(1)} has ${use === undefined ? "other data of these services" : `the volume ${describeKey(use.key)}`}`;
  };
  const name = second.id.slice(1);
  const removal = group[0]!.draft.project.kept.has(second) ? "" : `mesarch service remove ${name} and `;
  return {
    message: `these volumes must be stored together, but ${describe(first)}, and ${describe(second)}`,
    remedy: `Undo this sharing. Or copy out the data of one, run ${removal}mesarch data purge ${name}, apply again, and copy the data in.`,
  };
}

function problemOf(project: Project, { owner, deployed, becomesHolder, guests, uses }: Store): Problem | undefined {
  if (deployed === undefined || (isGeneratedHolder(deployed) && owner === undefined)) return undefined;
  const name = deployed.id.slice(1);
  const startAgain = startAgainAdvice(project, deployed);
  if (becomesHolder === true) return renameProblemOf(project, deployed, false);
  if (isGeneratedHolder(deployed)) {
    if (persistentVolumes(deployed)[0]?.containerPath === HOLDER_VOLUME)
      return { message: `${name} holds the shared volumes`, remedy: `Rename the service ${owner!.name}.` };
    // It gets back the name that it had before a rename.
    const rival = project.deployed.values().find((app) => app.volumesFrom === deployed.id && isOmitted(project, app));
    if (rival !== undefined && project.prunes !== true)
      return { message: `${rival.id.slice(1)} uses this data now`, remedy: "Add --prune, which removes that service." };
  }
  if (owner === undefined) {
    const hasGuests = project.deployed.values().some(({ volumesFrom }) => volumesFrom === deployed.id);
    if (project.kept.has(deployed))
      return { message: `the data is kept for ${name}, which is not among the active services`, remedy: `Enable its profile. ${startAgain}` };
    if (isOmitted(project, deployed) && !hasGuests) {
      return {
        message: `the data is in ${name}, which the file does not list, and which has another image`,
        remedy: `To share the volume, list that service too. To stop it and take over its data, add --prune. ${startAgain}`,
      };
    }
    const isKnown = uses.every(({ key }) => keysIn(deployed).some((stored) => overlaps(key, stored)));
    if (isKnown) return undefined;
    return { message: `the data is in ${name}, which is not among the active services`, remedy: `Keep that service and its name. ${startAgain}` };
  }
  const isShared = guests.length > 0 || uses.some(needsHolder);
  if (!isShared || (owner.kind === "replicated" && owner.replicas <= 1 && (deployed.instances <= 1 || "instances" in owner.fields))) return undefined;
  return { message: `${name} has the data in a volume of its own, so it must remain a service with one replica`, remedy: startAgain };
}

function refuse(group: readonly VolumeUse[], members: readonly Draft[], { message, remedy }: Problem): [] {
  const { draft, mount } = group.find((use) => use.draft.deployed === undefined) ?? group[0]!;
  draft.project.report.refuse(mount.field, message, remedy);
  for (const member of members) member.hasErrors = true;
  return [];
}

function checkGuests({ guests, uses }: Store): boolean {
  const separate = uses.filter(({ draft, perInstance }) => perInstance === true && guests.includes(draft));
  for (const { draft, mount } of separate) {
    draft.check(() =>
      mount.field.refuse("a service with a shared volume cannot also have one with perInstance", "Choose one of the two for all its volumes."),
    );
  }
  return separate.length === 0;
}

function newHolderId(group: readonly VolumeUse[], taken: Set<string>): string {
  const [first = ""] = group.map(({ draft }) => draft.id).sort();
  const longer = `volumes-${first}`.slice(0, 58).replace(/-$/, "");
  let id = taken.has("volumes") ? longer : "volumes";
  for (let number = 2; taken.has(id); number += 1) id = `${longer}-${number}`;
  taken.add(id);
  return id;
}

/** Answers a framework that asks for the volume sets of this agent (21.7). */
import type { Output } from "../../core/agent/output.ts";
import { type AgentState, phaseOf } from "../../core/agent/state.ts";
import { listedSet, listedVolumes, type SetUser, willCreateSet } from "../../core/copies/listing.ts";
import { ownershipOf } from "../../core/copies/ownership.ts";
import type { SetRecord } from "../../core/copies/set-record.ts";
import type { SnapshotStore } from "../../core/interfaces/snapshot-store.ts";
import { Resources } from "../../core/model/resources/resources.ts";
import { encodeInventory, INVENTORY_EXECUTOR, type InventoryPage, SETS_PER_PAGE } from "../../core/model/set-inventory.ts";
import { volumeMountsOf, volumeSpecOf } from "../../core/model/volumes/volume-spec.ts";
import type { AgentMessage } from "../../wire/gen/mesarch/v1/agents.ts";
import type { Resource } from "../../wire/gen/mesos/v1/mesos.ts";
import { instructionIn } from "../runs/launch-volumes.ts";
import { nameOf } from "./volume-sets.ts";

type Request = Extract<Output, { kind: "listSets" }>;

/** An agent without a store has no sets. */
export function inventoryAnswer(state: Readonly<AgentState>, store: SnapshotStore<SetRecord> | undefined, asked: Request): AgentMessage {
  const { frameworkId, session, request } = asked;
  const own = Resources.of(state.reservations.reserved.volumes())
    .toMesos({ reservations: "refined" })
    .filter((resource) => ownershipOf(resource).principal === asked.principal || (asked.listsOpenVolumes === true && isOpenVolume(resource)));
  const volumes = request.from === undefined ? listedVolumes(own, (resource) => store?.find(volumeSpecOf(resource)!)?.state) : undefined;
  const page = { ...request, address: state.settings.address, volumes, ...(store === undefined ? { sets: [] } : pageOf(state, store, own, asked)) };
  return { session, body: { $case: "frameworkMessage", value: { frameworkId, executorId: INVENTORY_EXECUTOR, data: encodeInventory(page) } } };
}

/** A static reservation has no principal either, but a tenant's volume on it has one. */
function isOpenVolume(resource: Resource): boolean {
  return ownershipOf(resource).principal === "" && resource.disk?.persistence?.principal === undefined;
}

function pageOf(
  state: Readonly<AgentState>,
  store: SnapshotStore<SetRecord>,
  own: readonly Resource[],
  asked: Request,
): Pick<InventoryPage, "sets" | "creators" | "isIncomplete" | "next"> {
  const volumes = own
    .flatMap((resource) => {
      const [spec, ownership] = [volumeSpecOf(resource)!, ownershipOf(resource)];
      const set = store.find(spec);
      if (set === undefined || set.state.isSeeding === true) return [];
      return [{ set, ownership, id: spec.id, size: resource.scalar!.value! }];
    })
    .sort((a, b) => a.id.length - b.id.length || (a.id < b.id ? -1 : 1));
  const bySet = Map.groupBy(volumes, ({ set }) => nameOf(set.key));
  const names = [...bySet.keys()].filter((name) => name >= (asked.request.from ?? "")).sort();
  const users = usersOf(state, asked.frameworkId);
  const sets = names.slice(0, SETS_PER_PAGE).map((name) => {
    const members = bySet.get(name)!;
    const sizes = members.map(({ size }) => size);
    return listedSet(members[0]!.set, members[0]!.ownership, sizes, users.get(name));
  });
  const listedUsers = new Set(bySet.keys().map((name) => users.get(name)));
  const unlistedUsers = new Set(users.values()).difference(listedUsers);
  // The oldest tasks come first, and only those from before a restore matter.
  const creators = [...unlistedUsers].filter(willCreateSet).slice(0, SETS_PER_PAGE);
  return { sets, creators: creators.map(({ taskId }) => taskId), isIncomplete: store.hasUnreadableRecord || undefined, next: names[SETS_PER_PAGE] };
}

/** By the name of each volume. */
function usersOf({ tasks }: Readonly<AgentState>, frameworkId: string): Map<string, SetUser> {
  const users = new Map<string, SetUser>();
  for (const task of tasks.values()) {
    const instruction = task.ended || task.accepted.framework?.id?.value !== frameworkId ? undefined : instructionIn(task);
    if (instruction === undefined) continue;
    const { taskId, resources } = task.accepted.task!;
    const user = { taskId: taskId!.value!, instruction, isRunning: phaseOf(task) === "running", isBeingKilled: task.killGraceMs !== undefined };
    for (const { volume } of volumeMountsOf(resources)) users.set(nameOf(volume), user);
  }
  return users;
}

/** Whether an agent has a task that needs an uploaded image (23.6) or a snapshot (21.1). A standby can answer from its tables. */
import type { FetchSnapshotRequest } from "../../wire/gen/mesarch/v1/copies.ts";
import type { UploadedImages } from "../../wire/gen/mesarch/v1/delegation.ts";
import type { TaskRecord } from "../../wire/gen/mesarch/v1/registry.ts";
import { isSameOwnership, ownershipOf } from "../copies/ownership.ts";
import { instructionOf } from "../model/volumes/copy-labels.ts";
import type { CopyInstruction, SetAddress } from "../model/volumes/copy-tasks.ts";
import { ownerOfTask } from "../model/access/task-owner.ts";
import { isTerminal } from "../model/task-state.ts";
import type { Tables } from "../registry/tables.ts";

export interface Assignments {
  principalOf(agentId: string): string | undefined;
  needsImage(agentPrincipal: string, images: UploadedImages): boolean;
  needsSnapshot(agentPrincipal: string, request: FetchSnapshotRequest): boolean;
}

export function assignmentsIn(tables: Tables): Assignments {
  return {
    principalOf: (agentId) => tables.agents.get(agentId)?.principal,
    needsImage: (agentPrincipal, images) => needsImage(tables, agentPrincipal, images),
    needsSnapshot: (agentPrincipal, request) => needsSnapshot(tables, agentPrincipal, request),
  };
}

function needsImage(tables: Tables, agentPrincipal: string, { owner, digests }: UploadedImages): boolean {
  const needsIt = (launchId: string): boolean => {
    const task = tables.tasks.get(launchId)!;
    if (!isAssigned(tables, task, agentPrincipal)) return false;
    return owner === (ownerOfTask(task.info) ?? tables.frameworks.get(task.frameworkId)?.info?.principal ?? "");
  };
  const agentIds = tables.agents.byPrincipal.get(agentPrincipal);
  return agentIds !== undefined && digests.some((digest) => tables.tasks.uploads.launchesOf(digest, agentIds).some(needsIt));
}

/** The task must have the volume for which the agent asks. The source compares the request's ownership with that of its own volume. */
function needsSnapshot(tables: Tables, agentPrincipal: string, request: FetchSnapshotRequest): boolean {
  const { target, ownership } = request;
  if (target === undefined || ownership === undefined) return false;
  return Iterator.from(tables.agentIndex(target.agentId).launches).some((launchId) => {
    const task = tables.tasks.get(launchId)!;
    const volume = task.info?.resources.find(({ disk }) => disk?.persistence?.id === target.volumeId);
    if (volume === undefined || !isSameOwnership(ownershipOf(volume), ownership) || !isAssigned(tables, task, agentPrincipal)) return false;
    const instruction = instructionOf(task.info);
    return instruction?.ok === true && asksFor(instruction.value, request);
  });
}

/** A compromised agent can ignore a kill, and can report an invented task. */
function isAssigned({ agents }: Tables, task: TaskRecord, agentPrincipal: string): boolean {
  const agent = agents.get(task.agentId);
  if (agent?.principal !== agentPrincipal || agent.standing?.$case === "goneAt") return false;
  return task.adopted !== true && task.kill === undefined && !task.settled && !isTerminal(task.latestState);
}

function asksFor(instruction: CopyInstruction, { purpose, source, lineage, generation, snapshot }: FetchSnapshotRequest): boolean {
  const isSource = ({ agentId, volumeId }: SetAddress): boolean => agentId === source?.agentId && volumeId === source.volumeId;
  if (instruction.action === "write") {
    const { seed } = instruction;
    return purpose === "seed" && seed !== undefined && isSource(seed.source) && seed.lineage === lineage && seed.snapshot === snapshot;
  }
  if (instruction.action !== "follow" && instruction.action !== "handover") return false;
  const isPurpose = purpose === (instruction.action === "follow" ? "round" : "handover");
  return isPurpose && isSource(instruction.source) && instruction.lineage === lineage && instruction.generation === generation;
}

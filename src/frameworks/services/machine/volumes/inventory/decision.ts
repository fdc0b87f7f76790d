/**
 * Decides with which data an index continues after a restore of etcd (21.7). facts.ts reads the state, and apply.ts changes it.
 *
 *   the backup   h1 has generation 1
 *   h1 lists     a writer of generation 1
 *   h2 lists     a writer of generation 2    ->   adopt h2, once h4 has answered
 *   h3 lists     a copy of generation 2
 *   h4           is silent, and may have generation 3, or another lineage
 *
 * This folder is frozen. Change it only for two writers, data that is destroyed unasked, or wrong data that is called healthy (CONTRIBUTING.md).
 */
import { endOfGeneration } from "../../../../../core/copies/ancestry.ts";
import { compareSnapshots, type SnapshotId } from "../../../../../core/model/volumes/copy-tasks.ts";
import type { FoundSet } from "./inventory-state.ts";

/** The first case that applies decides. Rule 21.7 prints this table, and decision.test.ts has examples for each row. */
export const CASES: readonly Case[] = [
  {
    when: "The masters have not described an instance that the backup lacks",
    applies: ({ isLookingUp }) => isLookingUp,
    decision: { kind: "wait", reason: "lookup" },
  },
  {
    when: "Agents are still registering, or a task is changing a set",
    applies: ({ isServing, sets }) => !isServing || sets.some(({ isChanging }) => isChanging),
    decision: { kind: "wait", reason: "inProgress" },
  },
  {
    when: "The index has had a later lineage, and its owner has not chosen this one",
    applies: (facts) => facts.areAgentsKnown && !facts.record.isChosen && laterLineageOf(facts) !== undefined,
    decision: { kind: "switchLineage" },
  },
  {
    when: "No agent is awaited, and no set is ahead of the record",
    applies: ({ areAgentsKnown }, choice) => areAgentsKnown && isProven(choice) && choice.writer === "recorded",
    decision: { kind: "confirm" },
  },
  {
    when: "No agent is awaited, and a set has all writes of the highest generation",
    applies: ({ areAgentsKnown }, choice) => areAgentsKnown && isProven(choice),
    decision: { kind: "adopt" },
  },
  {
    when: "The owner has accepted the data in contact, and no instance can be running on a silent host",
    applies: (facts, choice) => facts.areAgentsKnown && isAccepted(facts, choice) && choice.silent.length === 0,
    decision: { kind: "accept" },
  },
  {
    when: "An answer is on its way, from the masters or from an agent in contact",
    applies: (_, choice) => isProven(choice) || choice.silent.some(({ isAboutToAnswer }) => isAboutToAnswer),
    decision: { kind: "wait", reason: "inProgress" },
  },
  {
    when: "An awaited agent is silent",
    applies: (_, { silent }) => silent.length > 0,
    decision: { kind: "wait", reason: "silentHosts" },
  },
  {
    when: "An awaited agent was declared gone",
    applies: (_, { lost }) => lost.length > 0,
    decision: { kind: "wait", reason: "goneHosts" },
  },
  {
    when: "No set has all writes of the highest generation",
    applies: () => true,
    decision: { kind: "wait", reason: "noWriter" },
  },
];

interface Case {
  readonly when: string;
  readonly applies: (facts: Facts, choice: WriterChoice) => boolean;
  readonly decision: Decision;
}

export type WaitReason = "lookup" | "inProgress" | "silentHosts" | "goneHosts" | "noWriter";

export type Decision = { readonly kind: "wait"; readonly reason: WaitReason } | { readonly kind: "switchLineage" | "confirm" | "adopt" | "accept" };

export interface Facts {
  readonly record: {
    readonly token: string;
    readonly generation: number;
    readonly agent: AgentFacts;
    /** The owner has returned the index to this record since the restore. */
    readonly isChosen: boolean;
    /** The least data with which the owner has agreed to continue. */
    readonly acceptedData: SnapshotId | undefined;
    /** The volume has had a set, and is plain now. Its files may be newer than every set, or older, so its owner must choose (21.15). */
    readonly hasLostSet?: boolean;
  };
  /** The listed sets of the recorded lineage. */
  readonly sets: readonly FoundSet[];
  /** The latest other lineage that the index has had, unless a service or a verified record has it. */
  readonly otherLineage: { readonly lineage: string; readonly generation: number } | undefined;
  /** The named agents, followed by the first others that have not answered. */
  readonly agents: readonly AgentFacts[];
  /** The term serves requests, so the agents that the backup lacks have had time to register. */
  readonly isServing: boolean;
  /** The masters have sent their whole list of agents. */
  readonly areAgentsKnown: boolean;
  readonly isLookingUp: boolean;
}

export interface AgentFacts {
  readonly agentId: string;
  /** The record names it, or a set of the highest generation does as its last peer. */
  readonly isNamed: boolean;
  readonly hasListed: boolean;
  readonly isAboutToAnswer: boolean;
  readonly isAway: boolean;
  readonly isGone: boolean;
}

export interface WriterChoice {
  /** The set with all writes of the highest known generation. `recorded`: no disk is ahead of the record. Undefined if that set is missing. */
  readonly writer: FoundSet | "recorded" | undefined;
  /** The awaited agents: the first of those that have not answered, and those that were declared gone. */
  readonly silent: readonly AgentFacts[];
  readonly lost: readonly AgentFacts[];
}

/** Bounds the messages and the record. One silent agent is enough to wait. */
export const MAX_SILENT = 16;
/** It is older than every snapshot. */
const NO_DATA: SnapshotId = "0-0";

export function decide(facts: Facts, choice: WriterChoice = chooseWriter(facts)): Decision {
  return CASES.find(({ applies }) => applies(facts, choice))!.decision;
}

/** Why an undecided index waits. A request can arrive before a decision has been applied, so only the cases that wait count. */
export function waitReasonOf(facts: Facts, choice: WriterChoice): WaitReason {
  return CASES.flatMap(({ applies, decision }) => (decision.kind === "wait" && applies(facts, choice) ? [decision.reason] : []))[0]!;
}

export function chooseWriter({ record, sets, agents }: Facts): WriterChoice {
  const own = sets.find(({ token }) => token === record.token);
  const generation = highestGeneration(record, sets);
  const latest = sets.filter(({ state }) => state.generation === generation);
  const found = latest.find(({ state }) => state.role === "writer") ?? latest.find(({ isHandedOver }) => isHandedOver);
  // A generation has one writer. The record names another set if it was replaced, or if an inventory had found only that set.
  const namesOtherSet = found === undefined ? own !== undefined && latest.includes(own) : found !== own;
  const mayBeNewest = record.hasLostSet === true && !isInUse(found);
  const writer = mayBeNewest || (generation === record.generation && !namesOtherSet) ? "recorded" : found;

  const silent = agents.filter(({ hasListed, isGone }) => !hasListed && !isGone);
  // No generation begins before the instance of the previous one has ended, so a gone host had no later writes to this data.
  const lost = isInUse(found) ? [] : agents.filter(({ isNamed, isGone }) => isNamed && isGone);
  // Nothing starts elsewhere without a recovery, which exists for a recorded host that is out of contact.
  const needsOnlyOwn = writer === "recorded" && record.agent.isAway && [...silent, ...lost].every(({ agentId }) => agentId === record.agent.agentId);
  return needsOnlyOwn ? { writer, silent: [], lost: [] } : { writer, silent: silent.slice(0, MAX_SILENT), lost };
}

export function highestGeneration(record: { readonly generation: number }, sets: readonly FoundSet[]): number {
  return Math.max(record.generation, ...sets.map(({ state }) => state.generation));
}

/** The other lineage that the index had last, if that was later than the recorded one. */
export function laterLineageOf({ record, sets, otherLineage }: Facts): string | undefined {
  return otherLineage !== undefined && otherLineage.generation > highestGeneration(record, sets) ? otherLineage.lineage : undefined;
}

/** Whether an instance was writing to the set when it was listed. */
export function isInUse(set: FoundSet | undefined): boolean {
  return set?.state.role === "writer" && set.writer?.isRunning === true;
}

/**
 * The set with which an acceptance continues. Undefined if the record stays as it is: no listed set has any data, its volume has lost its
 * set, or its agent is in contact but does not answer.
 */
export function newestSetOf({ record: { agent, hasLostSet }, sets }: Facts, { writer }: WriterChoice): FoundSet | undefined {
  if (writer === "recorded" && hasLostSet === true) return undefined;
  if (writer === "recorded" && !agent.hasListed && !agent.isAway) return undefined;
  const filled = sets.filter((set) => newestDataOf(set) !== undefined);
  return filled.sort((a, b) => compareSnapshots(newestDataOf(b)!, newestDataOf(a)!))[0];
}

/** The position of the data with which an acceptance continues. */
export function acceptedDataOf(facts: Facts, choice: WriterChoice = chooseWriter(facts)): SnapshotId {
  const found = newestSetOf(facts, choice);
  return found === undefined ? NO_DATA : newestDataOf(found)!;
}

/** Whether the writer is known without the owner's acceptance. */
function isProven({ writer, silent, lost }: WriterChoice): boolean {
  return writer !== undefined && silent.length + lost.length === 0;
}

function isAccepted(facts: Facts, choice: WriterChoice): boolean {
  const { acceptedData } = facts.record;
  return acceptedData !== undefined && compareSnapshots(acceptedDataOf(facts, choice), acceptedData) >= 0;
}

function newestDataOf({ state, snapshots }: FoundSet): SnapshotId | undefined {
  return state.role === "writer" ? endOfGeneration(state.generation) : snapshots.at(-1);
}

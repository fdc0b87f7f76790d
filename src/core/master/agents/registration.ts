/** What an agent's row becomes by its report (8.6, 8.7), and which reports make none. */
import { sameContent } from "../../../util/base/same-content.ts";
import { agentId as issueAgentId, idError, MAX_ID_BYTES, newNameError, utf8Length } from "../../model/ids.ts";
import { limits } from "../../model/bounds/limits.ts";
import { hasTooManyValues } from "../../model/resources/mesos-resources.ts";
import { isRevocable } from "../../model/resources/resource-traits.ts";
import { Resources } from "../../model/resources/resources.ts";
import type { Report } from "../../../wire/gen/mesarch/v1/agents.ts";
import type { AgentRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { versionOf } from "../../registry/tables/agents.ts";
import { machineOf } from "../../model/agent-machine.ts";
import { duplicatesAfter } from "./duplicates.ts";
import { isSame } from "./rivals.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

const MAX_VERSION_LENGTH = 64;

/** Why a report cannot be taken. */
export function reportError(tx: Tx, report: Report): string | undefined {
  const { info, incarnation, agentId } = report;
  if (info === undefined) return "the report has no AgentInfo";
  if (incarnation === undefined || incarnation.nonce === "") return "the report has no incarnation";
  if (agentId === "" && report.registrationNonce === "") return "a registration needs a nonce";
  if (agentId !== "" && idError(agentId) !== undefined) return idError(agentId);
  if (tx.sizeOf({ table: "agents", id: agentId, record: blankRow(report) }) > limits.infoBytes) {
    return `AgentInfo is larger than ${limits.infoBytes} bytes`;
  }
  const revocable = report.revocable?.resources ?? [];
  if (hasTooManyValues([...info.resources, ...revocable])) return `there are more than ${limits.resourceValues} ranges and items in its resources`;
  const resources = Resources.fromMesos(info.resources);
  if (!resources.ok) return resources.error;
  if (!resources.value.dynamic().isEmpty || resources.value.entries.some(isRevocable)) {
    return "its AgentInfo must not have dynamic reservations, persistent volumes or revocable resources";
  }
  return revocable.every((resource) => resource.revocable !== undefined) ? undefined : "its revocable resources must all have 'revocable' set";
}

/** Why an agent that was never here may not enter the registry (13.13, 13.14): what it says of itself stays there for long. */
export function newcomerError(agentId: string, { info, address, incarnation, registrationNonce }: Report): string | undefined {
  const names = { "agent ID": agentId, hostname: info?.hostname ?? "", address, nonce: `${incarnation?.nonce}${registrationNonce}` };
  for (const [what, name] of Object.entries(names)) {
    const error = utf8Length(name) > 2 * MAX_ID_BYTES ? `its ${what} is too long` : newNameError(what, name);
    if (error !== undefined) return error;
  }
  return undefined;
}

export function newAgentId(state: MasterState): string {
  return issueAgentId({ epoch: state.epoch, nonce: state.idNonce }, state.counters.agent++);
}

/** The row of an agent that joins or comes back. `before` itself when nothing changes: no write then (9.2). */
export function joinedRow(
  state: MasterState,
  now: number,
  agentId: string,
  before: AgentRecord | undefined,
  report: Report,
  principal: string,
): AgentRecord {
  const { generation } = state.leadership;
  if (before !== undefined && isUpToDate(state, before, report, principal)) return before;
  const joined: AgentRecord = {
    ...(before ?? { ...blankRow(report), registeredMs: Math.floor(wallClock(state, now)) }),
    info: { ...report.info!, id: { value: agentId } },
    incarnation: report.incarnation,
    address: report.address,
    standing: { $case: "in", value: true },
    unreachableTimeMs: 0,
    deferredKills: undefined,
    generation,
    bootId: report.bootId,
    shortcomings: report.shortcomings,
    limits: report.limits,
    revocable: report.revocable,
    version: reportedVersion(report),
    machine: report.machine && machineOf(report),
    duplicates: before && duplicatesAfter(before, report),
    ...(principal !== "" && { principal }),
  };
  return joined;
}

/** Whether the row already describes the process that reports, so that nothing of the report is stored. */
export function isUpToDate(state: MasterState, row: AgentRecord, report: Report, principal: string): boolean {
  return (
    row.generation === state.leadership.generation &&
    row.standing?.$case === "in" &&
    isSameProcess(row, report) &&
    // Older rows lack these two.
    sameContent(row.revocable, report.revocable) &&
    versionOf(row) === reportedVersion(report) &&
    (row.principal ?? "") === principal
  );
}

function reportedVersion(report: Report): string {
  return versionOf(report).slice(0, MAX_VERSION_LENGTH);
}

/** A process never changes what it told of itself. */
function isSameProcess(row: AgentRecord, { incarnation }: Report): boolean {
  return row.incarnation !== undefined && incarnation !== undefined && isSame(row.incarnation, incarnation);
}

function blankRow(report: Report): AgentRecord {
  return {
    info: report.info,
    incarnation: report.incarnation,
    address: report.address,
    registrationNonce: report.registrationNonce,
    term: 1,
    unreachableTimeMs: 0,
    deactivated: false,
    generation: 0,
    shortcomings: report.shortcomings,
    limits: report.limits,
  };
}

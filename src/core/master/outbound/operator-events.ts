/**
 * Tells the operators' event stream what changed. The shell adds the revision. While nobody listens no view is built:
 * on the takeover path there is one of these for every framework and agent.
 */
import { leadershipDetails } from "../../views/details.ts";
import type { LeaderRecord, TaskRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { RoleQuota } from "../../../wire/gen/mesarch/v1/quota.ts";
import type { Input } from "../step/input.ts";
import type { MasterState } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";
import { isExecutor, taskIdOf } from "../../registry/tables.ts";
import { type ViewTarget, frameworkViewTarget, taskViewTarget } from "../../views/view-filter.ts";
import * as view from "../../views/queries.ts";
import { operationView, rolesOfOperation } from "../../views/operations.ts";
import type { OperationRecord } from "../../../wire/gen/mesarch/v1/operations.ts";
import type { Hold } from "../state/claims.ts";

export function watched(state: MasterState, _tx: Tx, { on, mesos = false }: Extract<Input, { kind: "watched" }>): void {
  state.watched[mesos ? "mesos" : "own"] = on;
}

export function task(state: MasterState, tx: Tx, record: TaskRecord): void {
  if (state.watched.own && !isExecutor(record))
    say(state, tx, { $case: "task", value: view.taskView(state.tables, record) }, taskViewTarget(state.tables, record.frameworkId, record.info));
}

export function preemption(state: MasterState, tx: Tx, record: TaskRecord, hold: Hold, claimant: ViewTarget): void {
  if (!state.watched.own || isExecutor(record)) return;
  const { frameworkId, agentId, info } = record;
  const claim = { claimantFrameworkId: hold.frameworkId, claimIds: [...hold.ids], claimPriority: hold.priority };
  const value = { taskId: taskIdOf(record), frameworkId, agentId, ...claim };
  say(state, tx, { $case: "preemption", value }, { ...taskViewTarget(state.tables, frameworkId, info), other: claimant });
}

export function agent(state: MasterState, tx: Tx, agentId: string): void {
  const record = state.tables.agents.get(agentId);
  if (record !== undefined && state.watched.own) say(state, tx, { $case: "agent", value: view.agentView(state.tables, agentId, record, state) });
}

export function framework(state: MasterState, tx: Tx, frameworkId: string): void {
  const record = state.tables.frameworks.get(frameworkId);
  if (record === undefined || !state.watched.own) return;
  say(
    state,
    tx,
    { $case: "framework", value: view.frameworkView(state.tables, frameworkId, record, state) },
    frameworkViewTarget(state.tables, frameworkId),
  );
}

export function operation(state: MasterState, tx: Tx, record: OperationRecord): void {
  if (!state.watched.own) return;
  const target = { ...(record.frameworkId !== "" && frameworkViewTarget(state.tables, record.frameworkId)), roles: rolesOfOperation(record) };
  say(state, tx, { $case: "operation", value: operationView(state.tables, record) }, target);
}

export function quota(state: MasterState, tx: Tx, value: RoleQuota): void {
  if (state.watched.own) say(state, tx, { $case: "quota", value }, { roles: [value.role] });
}

export function leader(state: MasterState, tx: Tx, record: LeaderRecord): void {
  say(state, tx, { $case: "leader", value: leadershipDetails(record) });
}

type Body = Extract<Parameters<Tx["send"]>[0], { kind: "notice" }>["event"]["event"];

function say(state: MasterState, tx: Tx, event: Body, seen?: ViewTarget): void {
  tx.send({ kind: "notice", event: { epoch: state.epoch, revision: 0, event }, seen });
}

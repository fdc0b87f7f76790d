/** Bugs in reservations, volumes, quota and drains. The simulation and real runs each add the run that finds them. */
import type { SourceBug } from "./plant-bug.ts";

export const reservationLost: SourceBug = {
  name: "a restarted agent loses the reservations that have no volume",
  file: "src/core/agent/reservations.ts",
  find: "this.#set(reservations?.version ?? 0, reserved.value);",
  replace: "this.#set(reservations?.version ?? 0, Resources.of(reserved.value.volumes()));",
  breaks: ["I39"],
};

export const operationAppliedTwice: SourceBug = {
  name: "a repeated operation is applied again",
  file: "src/core/master/scheduler/accept-operations.ts",
  find: "if (known !== undefined && isOpen(known)) {",
  replace: "if (known?.state === OperationState.OPERATION_PENDING) {",
  breaks: ["I40"],
};

export const volumeDestroyedInUse: SourceBug = {
  name: "a volume is destroyed while it is in use",
  file: "src/core/master/operations/commit.ts",
  find: " ?? volumeInUseError(state, request);",
  replace: ";",
  also: [
    { file: "src/core/allocator/allocator.ts", find: "agent.usesAny(Resources.of([volume]))", replace: "false" },
    { file: "src/core/agent/operations.ts", find: " || isInUse(state, work.changes.destroy)", replace: "" },
  ],
  breaks: ["I41"],
};

export const volumeResurrected: SourceBug = {
  name: "a restore brings destroyed volumes back",
  file: "src/core/master/operations/adoption.ts",
  find: "resources = [] } = report.operations?.reservations ?? {};",
  replace: "resources = [] } = { ...report.operations?.reservations, resources: (row.reservations ?? report.operations?.reservations)?.resources };",
  breaks: ["I41"],
};

export const oldDataKept: SourceBug = {
  name: "a new volume has the data of a destroyed one",
  file: "src/agent/volume-changes.ts",
  find: "for (const volume of changes.destroy) await destroy(volume, options);",
  replace: "",
  breaks: ["I41"],
};

export const dataLost: SourceBug = {
  name: "resizing a volume removes its data",
  file: "src/agent/volume-changes.ts",
  find: "for (const volume of changes.destroy) await",
  replace: "for (const volume of [...changes.destroy, ...changes.resize]) await",
  breaks: ["I41"],
};

export const limitForgotten: SourceBug = {
  name: "a new leader ignores quota limits",
  file: "src/core/master/offers/allocation.ts",
  find: "  applyQuotas(state);\n}\n\nexport function quotaChanged",
  replace: "}\n\nexport function quotaChanged",
  breaks: ["I42"],
};

export const drainForgotten: SourceBug = {
  name: "a new leader forgets drains",
  file: "src/core/master/leadership.ts",
  find: "  maintenance.begin(state, now);\n",
  replace: "",
  breaks: ["I46"],
};

export const safeDrainKills: SourceBug = {
  name: "a safe drain waits only for frameworks that are connected",
  file: "src/core/master/maintenance/eviction.ts",
  find: "if (isSpared(state.tables, agent, record.frameworkId))",
  replace: "if (isSpared(state.tables, agent, record.frameworkId) && state.subscriptions.byFramework.has(record.frameworkId))",
  breaks: ["I46"],
};

/** Keeps the ports and addresses of an ended instance from other services, for as long as the agent has that task (28.1). */
import type { TaskAccepted } from "../../wire/gen/mesarch/v1/checkpoint.ts";
import type { TaskStatus } from "../../wire/gen/mesos/v1/mesos.ts";
import {
  type AddressHold,
  FIXED_PORTS_LABEL,
  HOLD_LABEL,
  holdIn,
  LAUNCH_FACTS_LABEL,
  MAX_HELD_PORTS,
  mayHoldAddresses,
} from "../model/network/address-holds.ts";
import { labelOf } from "../model/labels.ts";
import { allocatedPortsOf, type PortRange } from "../model/network/private-ports.ts";
import { isServiceInstance } from "../model/task-name.ts";
import { ownerOfTask } from "../model/access/task-owner.ts";
import { isTerminal } from "../model/task-state.ts";
import { networksOf } from "./networks.ts";
import { type AgentState, type AgentTask, latestUpdate, type Run } from "./state.ts";

type Launched = Pick<TaskAccepted, "framework" | "task">;

/** Labels a terminal status whose acknowledgement ends a hold. */
export function withHold(task: AgentTask, status: TaskStatus): TaskStatus {
  if (!isTerminal(status.state) || !mayHold(task)) return status;
  const ports = portsOf(task.accepted).values().flatMap(numbersIn).take(MAX_HELD_PORTS).toArray();
  if (ports.length + addressesOf(task).length === 0) return status;
  const hold: AddressHold = { owner: ownerOfTask(task.accepted.task) ?? "", ports };
  const facts = task.accepted.task?.labels?.labels.filter(({ key }) => key === LAUNCH_FACTS_LABEL) ?? [];
  return { ...status, labels: { labels: [...(status.labels?.labels ?? []), ...facts, { key: HOLD_LABEL, value: JSON.stringify(hold) }] } };
}

/** Whether the run's only task holds something. That may last, and needs only the journal, so the run is collected at its end (28.1). */
export function isHolding(run: Run): boolean {
  const [task] = run.tasks.values();
  return run.executor === undefined && task?.ended === true && mayHold(task) && holdIn(latestUpdate(task)?.status ?? {}) !== undefined;
}

/** Returns one of the launch's ports that it must not get. */
export function heldPort(state: AgentState, launch: Launched): number | undefined {
  const wanted = portsOf(launch);
  if (wanted.length === 0) return undefined;
  const fixed = labelOf(launch.task, FIXED_PORTS_LABEL)?.split(",").map(Number) ?? [];
  for (const { accepted } of holdersAgainst(state, launch)) {
    const isHeld = (port: number): boolean => !(fixed.includes(port) && isSameGroup(accepted, launch));
    const common = portsOf(accepted).flatMap((held) =>
      wanted.map(({ begin, end }) => ({ begin: Math.max(begin, held.begin), end: Math.min(end, held.end) })),
    );
    const port = common.values().flatMap(numbersIn).find(isHeld);
    if (port !== undefined) return port;
  }
  return undefined;
}

/** Returns the addresses that the launch's container must not get. */
export function heldAddresses(state: Readonly<AgentState>, launch: Launched): string[] {
  const requests = (launch.task?.container && networksOf(launch.task.container)) ?? [];
  const fixed = requests.flatMap(({ addresses = [] }) => addresses.map((address) => address.replace(/\/.*/, "")));
  const ofHolder = (holder: AgentTask): string[] =>
    addressesOf(holder).filter((address) => !(fixed.includes(address) && isSameGroup(holder.accepted, launch)));
  return [...new Set(holdersAgainst(state, launch).flatMap(ofHolder))];
}

function holdersAgainst({ tasks }: Readonly<AgentState>, launch: Launched): IteratorObject<AgentTask> {
  return tasks.values().filter((task) => task.ended && mayHold(task) && serviceOf(task.accepted) !== serviceOf(launch));
}

function mayHold({ accepted }: AgentTask): boolean {
  return !accepted.refused && mayHoldAddresses(accepted.framework) && isServiceInstance(accepted.task);
}

/** The masters have verified the framework and the owner. */
function serviceOf(launch: Launched): string {
  return scoped(launch, serviceNameOf(launch));
}

/** An instance of `/shop/web` has the id `shop_web.UUID`, a command `shop_web_.run-UUID`, and a release step `shop_web_.release-UUID`. */
function serviceNameOf({ task }: Launched): string {
  return (task?.taskId?.value ?? "").replace(/(?:_\.(?:run|release)-|\.)[^.]*$/, "");
}

function isSameGroup(first: Launched, second: Launched): boolean {
  const groupOf = (launch: Launched): string => scoped(launch, serviceNameOf(launch).replace(/[^_]*$/, ""));
  return groupOf(first) === groupOf(second);
}

function scoped({ framework, task }: Launched, name: string): string {
  return JSON.stringify([framework?.id?.value, ownerOfTask(task), name]);
}

function portsOf({ task }: Launched): PortRange[] {
  return task === undefined ? [] : allocatedPortsOf([task]);
}

function* numbersIn({ begin, end }: PortRange): Generator<number> {
  for (let port = begin; port <= end; port++) yield port;
}

/** A sender can know only an address from a status, and the journal keeps the statuses through a reboot. */
function addressesOf({ acknowledged, updates }: AgentTask): string[] {
  const networks = [acknowledged, ...updates].flatMap((update) => update?.status?.containerStatus?.networkInfos ?? []);
  return networks.flatMap(({ name, ipAddresses }) => (name ? ipAddresses.flatMap(({ ipAddress }) => ipAddress ?? []) : []));
}

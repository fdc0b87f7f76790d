/**
 * A simulated agent that is already registered and runs its tasks. The registry's rows and the agent's journal both come from here.
 * Only the rows also get the definitions of `service-instances.ts`: those would fill the memory of a process with thousands of agents.
 */
import { hash } from "node:crypto";
import { Resources } from "../../../src/core/model/resources/resources.ts";
import { commandTask } from "../../../src/sdk/index.ts";
import { frameworkInfo } from "../../../src/sdk/scheduler/framework.ts";
import { assert } from "../../../src/util/base/assert.ts";
import { type JournalRecord, TaskAccepted } from "../../../src/wire/gen/mesarch/v1/checkpoint.ts";
import type { Incarnation } from "../../../src/wire/gen/mesarch/v1/registry.ts";
import {
  type AgentInfo,
  type FrameworkInfo,
  type Resource,
  type TaskInfo,
  TaskState,
  TaskStatus,
  TaskStatus_Source,
} from "../../../src/wire/gen/mesos/v1/mesos.ts";

export const CLUSTER_ID: string = hexOf("cluster");
export const BOOT_ID: string = hexOf("boot");
export const LONG_ROLE = "long";
export const TASKS_PER_AGENT = 10;
/** A framework may have 100,000 tasks, and offers are not divided evenly. */
export const TASKS_PER_FRAMEWORK = 50_000;
export const SERVICES = 200;
export const FIRST_PORT = 31_000;
export const PORTS = 1_000;
/** The list for private ports has room for little more than this many hosts. */
const ADDRESSES = 4_096;

const TASK = commandTask({ command: "run", cpus: 1, mem: 1024 });
/** The resources of a task, for each port. */
const RESOURCES = Array.from({ length: PORTS }, (_, index) => resourcesWith(FIRST_PORT + index));
const ACCEPTED = TaskAccepted.fromPartial({ bootId: BOOT_ID, starts: 1, role: LONG_ROLE });
const RUNNING = TaskStatus.fromPartial({
  state: TaskState.TASK_RUNNING,
  message: "Command started",
  source: TaskStatus_Source.SOURCE_EXECUTOR,
  timestamp: 1_700_000_000,
  containerStatus: { executorPid: 1, networkInfos: [{ ipAddresses: [{ ipAddress: "127.0.0.1" }] }] },
});

export interface PreloadedAgent {
  readonly agentId: string;
  readonly info: AgentInfo;
  readonly incarnation: Incarnation;
  readonly registrationNonce: string;
  readonly framework: FrameworkInfo;
  readonly tasks: readonly { readonly launchId: string; readonly info: TaskInfo; readonly status: TaskStatus }[];
}

/** A loopback address for the agent with this number. */
export function hostOf(number: number): string {
  return `127.1.${(number % ADDRESSES) >> 8}.${number & 255}`;
}

/** An id as the services framework forms it. `serial` counts the instances of all services, and `origin` makes the id unique. */
export function instanceId(serial: number, origin: string): string {
  return `site_web${serial % SERVICES}.${hexOf(`${origin}-${serial}`)}`;
}

/** The tasks of one agent get different ports, from all over its range. */
export function portOf(serial: number): number {
  return FIRST_PORT + ((serial * 97) % PORTS);
}

export function preloadedAgent(number: number, resources: Resources): PreloadedAgent {
  const agentId = { value: `1-1-${CLUSTER_ID.slice(0, 8)}-S${number}` };
  const name = `long-${Math.floor((number * TASKS_PER_AGENT) / TASKS_PER_FRAMEWORK) + 1}`;
  const tasks = Array.from({ length: TASKS_PER_AGENT }, (_, index) => {
    const serial = number * TASKS_PER_AGENT + index;
    const taskId = { value: instanceId(serial, "preloaded") };
    const launchId = hexOf(taskId.value);
    const containerStatus = { ...RUNNING.containerStatus!, containerId: { value: launchId } };
    const status = { ...RUNNING, taskId, agentId, executorId: taskId, uuid: Buffer.from(launchId, "hex"), containerStatus };
    return { launchId, info: { ...TASK, taskId, agentId, resources: RESOURCES[portOf(serial) - FIRST_PORT]! }, status };
  });
  const registrationNonce = hexOf(agentId.value);
  return {
    agentId: agentId.value,
    info: { id: agentId, hostname: `sim-${number}`, port: 5051, resources: resources.toMesos(), attributes: [] },
    incarnation: { starts: 1, nonce: registrationNonce.slice(16) },
    registrationNonce,
    framework: frameworkInfo({ id: name, name, roles: [LONG_ROLE], failoverTimeoutSeconds: 3600 }),
    tasks,
  };
}

export function* journalOf({ agentId, registrationNonce, framework, tasks }: PreloadedAgent): Generator<JournalRecord> {
  yield { record: { $case: "identity", value: { agentId, clusterId: CLUSTER_ID, registrationNonce } } };
  for (const { launchId, info, status } of tasks) {
    yield { record: { $case: "accepted", value: { ...ACCEPTED, launchId, framework, task: info } } };
    yield { record: { $case: "update", value: { launchId, seq: 1, status, replaces: [] } } };
    yield { record: { $case: "acknowledged", value: { launchId, uuid: status.uuid! } } };
  }
}

export function parseResources(text: string): Resources {
  const parsed = Resources.parse(text);
  assert(parsed.ok, `${text} is a valid list of resources`);
  return parsed.value;
}

function resourcesWith(port: number): Resource[] {
  return parseResources(`cpus(${LONG_ROLE}):1;mem(${LONG_ROLE}):1024;ports(${LONG_ROLE}):[${port}-${port}]`)
    .toMesos()
    .map((resource) => ({ ...resource, allocationInfo: { role: LONG_ROLE } }));
}

function hexOf(text: string): string {
  return hash("sha256", text).slice(0, 32);
}

/** The tasks of a large cluster: instances of web services, built by the code of the services framework. */
import { hash } from "node:crypto";
import { IMAGE_LABEL, LOOPBACK_ONLY_LABEL } from "../../../src/core/model/labels.ts";
import { networkInfosOf, networksOf } from "../../../src/core/agent/networks.ts";
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { Field } from "../../../src/frameworks/common/documents/field.ts";
import type { App } from "../../../src/frameworks/services/definitions/app.ts";
import { readApp } from "../../../src/frameworks/services/definitions/read-app.ts";
import { taskInfoOf } from "../../../src/frameworks/services/launch/task-info.ts";
import { type TaskInfo, type TaskStatus, TaskStatus_Reason } from "../../../src/wire/gen/mesos/v1/mesos.ts";
import { hostOf, SERVICES } from "../processes/preloaded.ts";

const CONTAINER_PORT = 8080;
const AGENT_PORT = 5051;
const DEFINED_AT = Date.UTC(2026, 0, 1);
const APPS: readonly App[] = Array.from({ length: SERVICES }, (_, number) => defineService(number));

export const instanceConditions: string = `instances of ${SERVICES} services, each with an image, a published port, a health check and five variables`;

export interface Placement {
  /** Counts the instances of all services. */
  readonly serial: number;
  readonly taskId: string;
  readonly host: string;
  readonly hostAddress: string;
  readonly port: number;
}

/** The task has no agent and no resource for its port yet. */
export function instanceInfo({ serial, taskId, host, hostAddress, port }: Placement): TaskInfo {
  const service = serial % SERVICES;
  return taskInfoOf({
    app: APPS[service]!,
    taskId,
    index: Math.floor(serial / SERVICES),
    version: new Date(DEFINED_AT + service * 1_000).toISOString(),
    host,
    hostAddress,
    hostPorts: [port],
    facts: { stagedAt: DEFINED_AT + serial, isRouted: false },
    imagePeers: () => [`${hostOf(service)}:${AGENT_PORT}`],
    readSecret: () => new Uint8Array(),
    readPeer: () => "",
  });
}

/** Adds what a real agent has reported when the instance has passed its health check. */
export function healthyStatus(running: TaskStatus, { container }: TaskInfo, { serial, hostAddress }: Placement): TaskStatus {
  const image = { volumes: [], ports: [CONTAINER_PORT], digest: APPS[serial % SERVICES]!.imageDigest, address: `${hostAddress}:${AGENT_PORT}` };
  const wanted = networksOf(container!)!;
  const addresses = [`10.${(serial >> 16) & 255}.${(serial >> 8) & 255}.${serial & 255}`];
  const networkInfos = networkInfosOf({ namespace: "", networks: wanted.map(({ name }) => ({ name, addresses })) }, wanted);
  const labels = [
    { key: IMAGE_LABEL, value: JSON.stringify(image) },
    { key: LOOPBACK_ONLY_LABEL, value: "false" },
  ];
  return {
    ...running,
    healthy: true,
    message: "Healthy",
    reason: TaskStatus_Reason.REASON_TASK_HEALTH_CHECK_STATUS_UPDATED,
    timestamp: (DEFINED_AT + serial) / 1_000,
    labels: { labels },
    containerStatus: { ...running.containerStatus, networkInfos },
  };
}

function defineService(number: number): App {
  const image = `images.example/site/web${number}:2.4`;
  const definition = {
    id: `/site/web${number}`,
    cpus: 1,
    mem: 1024,
    env: { REGION: "west", QUEUE_URL: "amqp://queue.site", DB_URL: `postgres://db.site/web${number}`, POOL_SIZE: "8", LOG_FORMAT: "json" },
    container: { type: "DOCKER", docker: { image }, portMappings: [{ name: "web", containerPort: CONTAINER_PORT, hostPort: 0 }] },
    networks: [{ mode: "container/bridge" }],
    healthChecks: [{ path: "/healthz" }],
  };
  return { ...readApp(new Field(documentOf(definition)), "/"), imageDigest: `sha256:${hash("sha256", image)}` };
}

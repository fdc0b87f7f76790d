/** Recovers from a task what discovery needs to know about its launch. It reverses launch/task-info.ts. */
import { instructionOf } from "../../../../core/model/volumes/copy-labels.ts";
import { hostOf } from "../../../../core/model/network/host-port.ts";
import { HELD_LABEL, IMAGE_HEALTH_CHECK_LABEL, labelOf } from "../../../../core/model/labels.ts";
import { ownerOfTask } from "../../../../core/model/access/task-owner.ts";
import { ContainerInfo_DockerInfo_Network, type TaskInfo, type TaskView } from "../../../../sdk/index.ts";
import type { Network } from "../../definitions/app.ts";
import type { OrphanLaunch, OrphanPort } from "../records.ts";

/** A definition can override any variable, so the owner and the address come from the masters. */
export function orphanLaunchOf({ record, agentAddress }: Pick<TaskView, "record" | "agentAddress">): OrphanLaunch {
  const task = record!.info!;
  const index = task.command?.environment?.variables.find(({ name }) => name === "MESARCH_INSTANCE_INDEX")?.value;
  const mode = networkModeOf(task);
  const volumeId = task.resources.find(({ disk }) => disk?.persistence !== undefined)?.disk!.persistence!.id;
  const instruction = instructionOf(task);
  const write = instruction?.ok === true && instruction.value.action === "write" ? instruction.value : undefined;
  return {
    owner: ownerOfTask(task) ?? "",
    index: Number(index) || 0,
    agentId: record!.agentId,
    host: hostOf(agentAddress),
    mode,
    ports: portsOf(task, mode),
    hasHealthCheck: task.healthCheck !== undefined,
    hasCheck: task.check !== undefined,
    ...(labelOf(task, IMAGE_HEALTH_CHECK_LABEL) !== undefined && { usesImageCheck: true }),
    ...(labelOf(task, HELD_LABEL) !== undefined && { wasHeld: true }),
    ...(volumeId !== undefined && { volumeToken: volumeId.slice(0, volumeId.lastIndexOf("-")) }),
    ...(write && { set: { lineage: write.lineage } }),
  };
}

function networkModeOf({ container }: TaskInfo): Network["mode"] {
  const [network] = container?.networkInfos ?? [];
  if (network !== undefined) return network.name === "bridge" ? "container/bridge" : "container";
  return container?.docker?.network === ContainerInfo_DockerInfo_Network.BRIDGE ? "container/bridge" : "host";
}

/** A port for both UDP and TCP has two entries in the task, the one for UDP first. */
function portsOf({ container, discovery }: TaskInfo, mode: Network["mode"]): OrphanPort[] {
  const mappings = [...(container?.docker?.portMappings ?? []), ...(container?.networkInfos[0]?.portMappings ?? [])];
  const ports: OrphanPort[] = [];
  for (const { name, number = 0, protocol } of discovery?.ports?.ports ?? []) {
    const mapped = mode === "host" ? number : mappings.find(({ hostPort }) => hostPort === number)?.containerPort;
    const port = { name, hostPort: mapped === undefined ? undefined : number, containerPort: mapped ?? number };
    const last = ports.at(-1);
    const isSecondEntry = protocol === "tcp" && last?.protocol === "udp" && last.name === name && last.containerPort === port.containerPort;
    if (isSecondEntry) ports.pop();
    ports.push({ ...port, protocol: isSecondEntry ? "udp,tcp" : protocol === "udp" ? "udp" : "tcp" });
  }
  return ports;
}

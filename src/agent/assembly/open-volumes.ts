/** Opens the persistent volumes of this host. */
import { SPARE_BYTES } from "../containers/disk/open-disk-limits.ts";
import { HostVolumes } from "../volumes/host-volumes.ts";
import { HostTaskVolumes } from "../volumes/task-volumes.ts";
import type { Checkpoint } from "../../core/interfaces/checkpoint.ts";
import type { SnapshotStore } from "../../core/interfaces/snapshot-store.ts";
import type { AgentPorts } from "../agent-ports.ts";
import type { Assembly } from "./assembly.ts";
import type { TaskHost } from "./open-task-host.ts";

export async function openVolumes(
  { options, paths, scope, clock, log, agent }: Assembly,
  { processes, runtime }: TaskHost,
  { records }: Checkpoint,
): Promise<Pick<AgentPorts, "volumes"> & { readonly taskVolumes: HostTaskVolumes; readonly snapshots: SnapshotStore }> {
  const { disk, diskLimits: limits } = options;
  const onProblem = (error: unknown): void => log.warn("a persistent volume needs attention", { error });
  // Volumes are recovered while the agent is starting.
  const stored = records.flatMap(({ record }) => (record?.$case === "identity" ? [record.value] : [])).at(-1);
  const journal = (): string => (agent.agent?.state.identity ?? stored)?.registrationNonce ?? "";
  const volumes = await HostVolumes.open({ workDirectory: paths.root, journal, limits, spareBytes: disk.isEnforced ? SPARE_BYTES : 0, onProblem });
  const taskVolumes = new HostTaskVolumes({
    volumes,
    runtime,
    tools: processes?.tools ?? { changeUser: false, diskUse: false },
    disk,
    clock,
    onProblem,
  });
  scope.defer(() => taskVolumes[Symbol.dispose]());
  return { volumes, taskVolumes, snapshots: volumes.snapshots };
}

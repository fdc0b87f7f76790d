/** Connects the guard of disk space to the agent's volumes and sandboxes. */
import { resolve } from "node:path";
import type { AgentState } from "../../core/agent/state.ts";
import type { TaskVolumes } from "../../core/interfaces/task-volumes.ts";
import { mountsOf } from "../runs/launch-volumes.ts";
import type { SandboxCollector } from "../sandboxes/sandbox-collector.ts";
import { removeReserves, SpaceGuard } from "../space/space-guard.ts";
import { VolumePromises } from "../space/volume-promises.ts";
import type { Assembly } from "./assembly.ts";
import type { TaskHost } from "./open-task-host.ts";

export function startSpaceGuard(
  { options, paths, scope, clock, log, agent }: Assembly,
  state: Readonly<AgentState>,
  { processes }: TaskHost,
  volumes: TaskVolumes,
  sandboxes: SandboxCollector,
): void {
  const roots = options.resources.entries.flatMap(({ traits }) => (traits?.source?.type === "path" ? [traits.source.root] : []));
  const directories = [paths.root, ...roots.map((root) => resolve(paths.root, root, "volumes"))];
  if (options.reserveDisk === undefined) return scope.run(() => removeReserves(directories).catch(() => {}));
  const promises = new VolumePromises(volumes);
  const mounts = (): ReturnType<typeof mountsOf> => [...state.tasks.values()].flatMap((task) => (task.ended ? [] : mountsOf(task)));
  const guard = new SpaceGuard({
    directories,
    etcdDirectory: options.reserveDisk.etcdDirectory,
    promised: (now) =>
      promises.sum(
        mounts().map(({ volume }) => volume),
        now,
      ),
    measure: () => {
      volumes.measureNow?.();
      processes?.diskUse?.measureNow();
    },
    reclaim: () => sandboxes.collect(),
    onCheck: (isShort) => processes?.diskUse?.setShortage(isShort),
    clock,
    log,
  });
  agent.spaceGuard = guard;
  scope.run((signal) => guard.run(signal));
}

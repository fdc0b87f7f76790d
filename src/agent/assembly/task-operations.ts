/** Connects the operator's calls on a task to its sandbox and its process. */
import { MesarchError } from "../../util/base/errors.ts";
import { AttachedFiles } from "../../api/host/attached-files.ts";
import { signalRefusal } from "../../core/agent/signal-refusal.ts";
import type { InteractiveRuns } from "../../core/interfaces/interactive-runs.ts";
import type { TaskOperations } from "../../core/interfaces/task-operations.ts";
import { isLaunchId } from "../../core/model/ids.ts";
import type { Assembly } from "./assembly.ts";
import { shownVolumes } from "./shown-volumes.ts";

const ROOT = "/sandbox";

export function taskOperations({ paths, agent: reference }: Assembly, runs: InteractiveRuns | undefined): TaskOperations {
  const recovered = (): NonNullable<typeof reference.agent> => {
    if (reference.agent === undefined) throw new MesarchError("unavailable", "this agent is still recovering its tasks; try again");
    return reference.agent;
  };
  /** Has only this one root, so no path can name another task's sandbox. */
  const filesOf = (launchId: string): AttachedFiles => {
    if (!isLaunchId(launchId)) throw new MesarchError("invalid", "the launch id is not valid");
    const { launchVolumes } = recovered().parts.volumes;
    const runId = reference.runOf(launchId);
    return new AttachedFiles(new Map([[ROOT, paths.sandbox(runId)]]), () => shownVolumes(launchVolumes, runId));
  };
  return {
    async *listFiles({ launchId, path }) {
      yield* filesOf(launchId).entries(`${ROOT}/${path}`);
    },
    async *readFile({ launchId, path }) {
      await using file = await filesOf(launchId).open(`${ROOT}/${path}`);
      let offset = 0;
      for await (const data of file.content()) {
        yield { data, offset, rotated: false };
        offset += data.length;
      }
    },
    async signal({ launchId, signal, group }) {
      const agent = recovered();
      const refusal = signalRefusal(agent.state.tasks.get(launchId), signal);
      if (refusal !== undefined) throw new MesarchError(refusal.code, refusal.message);
      if ((await runs?.signalCommand(reference.runOf(launchId), signal, group)) !== true) {
        throw new MesarchError("conflict", "the task's command is not running");
      }
    },
  };
}

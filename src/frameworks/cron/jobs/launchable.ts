/** Refuses a job whose runs could only fail at launch. */
import { findLaunchProblem, type LaunchProblem, MesarchError } from "../../../sdk/index.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { isRelativePath } from "../../common/task-parts.ts";
import type { JobSpec } from "./job.ts";
import { hostPortsOf, taskInfoOf } from "./task-info.ts";

const FIELDS: Readonly<Record<LaunchProblem["part"], string>> = {
  size: "definition",
  command: "command",
  environment: "environmentVariables",
  uris: "fetch",
  image: "container.image",
  parameters: "container.parameters",
  ports: "container.networkInfos",
  volumes: "container.volumes",
  container: "container",
  task: "definition",
};

/**
 * Throws "invalid", unless the job launches the same task as before.
 *
 * @param stored the job that `spec` replaces. If it fetches a relative path, its agents may have `--frameworks-home`, so `spec` may too.
 */
export function checkLaunchable(spec: JobSpec, stored: JobSpec | undefined): void {
  const hostPorts = hostPortsOf(spec);
  const unusedPorts = hostPorts.map((_, index) => 65_535 - index).filter((port) => !hostPorts.includes(port));
  const launch = { taskId: "sample", host: "", dueAt: 0, attempt: 1, hostPorts: unusedPorts };
  const task = taskInfoOf(spec, launch);
  const allowsRelativeUris = stored?.fetch?.some(isRelativePath);
  const problem = findLaunchProblem(task, { hostPorts, allowsRelativeUris });
  if (problem === undefined || (stored !== undefined && sameContent(task, taskInfoOf(stored, launch)))) return;
  const field = FIELDS[problem.part] + (problem.index === undefined ? "" : `[${problem.index}]`);
  throw new MesarchError("invalid", `it could not be launched: ${field}: ${problem.message}`, { remedy: problem.remedy });
}

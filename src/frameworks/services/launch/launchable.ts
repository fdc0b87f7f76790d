/** Refuses a definition whose instances could only fail at launch. */
import { findLaunchProblem, type LaunchProblem, MesarchError } from "../../../sdk/index.ts";
import { isRelativePath } from "../../common/task-parts.ts";
import { type App, persistentVolumes } from "../definitions/app.ts";
import { type Launch, wantedHostPorts } from "./launch.ts";
import { taskInfoOf } from "./task-info.ts";

const FIELDS: Readonly<Record<LaunchProblem["part"], string>> = {
  size: "env, secrets and templates",
  command: "cmd or args",
  environment: "env or templates",
  uris: "fetch",
  image: "container.docker.image",
  parameters: "container.docker.parameters",
  ports: "container.portMappings",
  volumes: "container.volumes",
  container: "container",
  task: "definition",
};

/**
 * Throws "invalid". Secrets and templates count toward the size of the task.
 *
 * @param stored the definition that `app` replaces. If it fetches a relative path, its agents may have `--frameworks-home`, so `app` may too.
 */
export function checkLaunchable(app: App, readSecret: Launch["readSecret"], stored?: App): void {
  const task = taskInfoOf({ app, taskId: "sample", index: 0, version: "", host: "", hostPorts: samplePorts(app), readSecret, readPeer: () => "" });
  const problem = findLaunchProblem(task, {
    hostPorts: wantedHostPorts(app),
    volumePaths: persistentVolumes(app).map(({ containerPath }) => containerPath),
    allowsRelativeUris: stored?.fetch.some(isRelativePath),
  });
  if (problem === undefined) return;
  const field = FIELDS[problem.part] + (problem.index === undefined ? "" : `[${problem.index}]`);
  const [message, remedy] = [problem.message, problem.remedy].map((text) => text.replace("output_file", "destPath"));
  throw new MesarchError("invalid", `${app.id} could not be launched: ${field}: ${message}`, { remedy });
}

/** Gives each dynamic port a number that no other port of the service has. */
function samplePorts({ ports }: App): Launch["hostPorts"] {
  const fixed = new Set(ports.map(({ hostPort }) => hostPort));
  const free = Array.from(ports, (_, index) => 65_535 - index).filter((port) => !fixed.has(port));
  return ports.map(({ hostPort }) => (hostPort === 0 ? free.pop()! : (hostPort ?? null)));
}

/** The Docker parameters that are supported only with the value that Docker uses anyway. Schedulers often spell these out. */
import { parseDockerBoolean } from "../../model/containers/docker-values.ts";
import { flag, type ParameterParser, type ParameterTable } from "./settings.ts";

function only(values: readonly string[], otherwise = `only ${values[0]} is supported`): ParameterParser {
  return (value) => values.includes(value) || otherwise;
}

const eitherWay = flag(() => true);

export const DEFAULTS: ParameterTable = {
  attach: only(["stdout", "stderr", "STDOUT", "STDERR"], "only stdout and stderr are supported"),
  "blkio-weight": only(["0"], "a task's share of the disks follows its cpus"),
  "cgroup-parent": only([""], "the agent chooses the control group"),
  "cpu-rt-period": only(["0"]),
  "cpu-rt-runtime": only(["0"]),
  detach: (value) => parseDockerBoolean(value) === false || "a task lasts as long as its container",
  "disable-content-trust": (value) => parseDockerBoolean(value) === true || "signatures of images are not verified; name the image by its digest",
  // Under Mesos the standard input of `docker run` is empty, whether or not it is attached.
  interactive: eitherWay,
  isolation: only(["default", ""]),
  "kernel-memory": only(["0"], "kernel memory counts toward the memory limit"),
  // The HEALTHCHECK of an image runs only if a label of the task asks for it.
  "no-healthcheck": eitherWay,
  pull: only(["missing"], "use force_pull_image"),
  quiet: eitherWay,
  restart: only(["no", ""], "the framework restarts tasks"),
  // A container is always removed after its task has ended.
  rm: () => true,
  runtime: only(["runc", "io.containerd.runc.v2", ""]),
  "sig-proxy": eitherWay,
  "volume-driver": only(["local", ""]),
};

/** Shows a snapshot to the container of a `read` task (21.8). */
import type { RunSpec } from "../../core/interfaces/containers.ts";
import type { RunVolume } from "../../core/interfaces/run-container.ts";
import { pathComponents } from "../../core/model/containers/privileges.ts";
import { badPath, checkContainerPaths } from "../../core/model/volumes/volume-paths.ts";
import { MesarchError } from "../../util/base/errors.ts";

/** Throws `invalid` for paths that cannot be mount points. */
export function withSnapshot(spec: RunSpec, paths: readonly string[], directories: readonly string[]): RunSpec {
  const { container, grant } = spec;
  if (container === undefined) throw new MesarchError("invalid", "a task that reads a snapshot needs a container");
  if (paths.length > directories.length) throw new MesarchError("invalid", `the task has ${paths.length} paths for ${directories.length} volumes`);
  const targets = paths.map((path) => `${path.startsWith("/") ? "/" : ""}${pathComponents(path).join("/")}`);
  checkContainerPaths(targets);
  // A tenant must not cover the host's files with its own.
  const onHost = grant !== undefined && container.root === undefined ? targets.find((target) => target.startsWith("/")) : undefined;
  if (onHost !== undefined) throw badPath(onHost, "without an image it must be inside the sandbox");
  const mounts = targets.map((target, at): RunVolume => ({ within: directories[at]!, source: ".", target, isReadOnly: true }));
  return { ...spec, container: { ...container, volumes: [...mounts, ...container.volumes] } };
}

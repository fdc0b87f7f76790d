/** Watches every disk that the agent writes to. */
import { dirname, resolve } from "node:path";
import { DiskWatch } from "../../util/files/disk-watch.ts";
import { sourcesOf } from "../volumes/disk-roots.ts";
import type { Assembly } from "./assembly.ts";

export function watchDisks({ options: { resources, logFile, hostDirectories }, paths, scope }: Assembly): DiskWatch {
  const roots = sourcesOf(resources).map(({ root }) => resolve(paths.root, root));
  const own = [paths.root, paths.sandboxes, paths.volumes, paths.images, logFile && dirname(logFile)];
  const watch = new DiskWatch([...own, ...roots, ...hostDirectories]);
  scope.defer(() => watch[Symbol.dispose]());
  return watch;
}

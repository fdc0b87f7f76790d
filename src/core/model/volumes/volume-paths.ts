/** The paths in a sandbox at which a persistent volume can appear. */
import { MesarchError } from "../../../util/base/errors.ts";
import { pathComponents } from "../containers/privileges.ts";

/** The agent writes these files, and refuses to follow links in their place. */
const RESERVED = /^\.?(?:stdout|stderr)(?:\.\d+|\.begin)?$/;

/** Throws `invalid` unless each path is inside the sandbox and outside the others. */
export function checkContainerPaths(paths: readonly string[]): void {
  for (const [at, path] of paths.entries()) {
    const components = pathComponents(path);
    if (components.length === 0 || components.includes("..") || path.includes("\0")) throw badPath(path, "it must be a path inside the sandbox");
    if (RESERVED.test(components[0]!)) throw badPath(path, "the task's output is written there");
    if (paths.some((other, index) => index !== at && `${path}/`.startsWith(`${other}/`))) throw badPath(path, "another volume is there");
  }
}

export function badPath(path: string, reason: string): MesarchError {
  return new MesarchError("invalid", `a volume cannot have the container path ${JSON.stringify(path)}: ${reason}`, {
    remedy: "Choose another 'disk.volume.container_path'.",
  });
}

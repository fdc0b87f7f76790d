/** The persistent volumes of `mesarch run`. */
import { pathComponents } from "../../core/model/containers/privileges.ts";
import type { Resources } from "../../core/model/resources/resources.ts";
import type { ClusterSnapshot } from "../../frameworks/common/waiting/snapshot.ts";
import type { VolumeUse } from "../../sdk/resources/volume-plans.ts";
import { UsageError } from "../config/usage-error.ts";

export interface RunVolumes {
  readonly uses: readonly VolumeUse[];
  /** For an absolute path, the volume is in the sandbox and mounted from there. In the syntax of `--volume`. */
  readonly mounts: readonly string[];
}

/** Reads `ID[:PATH][:ro]`. */
export function parseRunVolumes(texts: readonly string[], role: string): RunVolumes {
  if (texts.length > 0 && role === "*") throw new UsageError("--persistent-volume requires the volume's role in --role");
  const mounts: string[] = [];
  const uses = texts.map((text, at): VolumeUse => {
    const [id = "", ...rest] = text.split(":");
    const mode = rest.at(-1) === "ro" || rest.at(-1) === "rw" ? rest.pop() : "rw";
    const [path] = rest;
    if (id === "" || rest.length > 1 || (path !== undefined && (pathComponents(path).length === 0 || pathComponents(path).includes("..")))) {
      throw new UsageError(`--persistent-volume ${text} must have the form ID, ID:PATH or ID:PATH:ro, with no .. in PATH`);
    }
    if (path?.startsWith("/") !== true) return { id, path, readOnly: mode === "ro" };
    mounts.push(`volume-${at}:${path}:${mode}`);
    return { id, path: `volume-${at}`, readOnly: mode === "ro" };
  });
  if (new Set(uses.map(({ id }) => id)).size < uses.length) throw new UsageError("--persistent-volume names a volume twice");
  return { uses, mounts };
}

/** Returns the agents that have all the volumes free, or else why there is none. */
export function agentsWithVolumes(cluster: ClusterSnapshot, uses: readonly VolumeUse[], role: string): ClusterSnapshot | string {
  if (uses.length === 0) return cluster;
  const named = (resources: Resources, id: string): Resources => resources.usableBy(role).filter(({ traits }) => traits?.volume?.id === id);
  const holders = cluster.agents.filter(({ total }) => uses.every(({ id }) => !named(total, id).isEmpty));
  const what = `${uses.length === 1 ? "the volume" : "all of the volumes"} ${uses.map(({ id }) => id).join(", ")}`;
  if (holders.length === 0) return `no agent has ${what} for the role ${role}`;
  const idle = holders.filter(({ used }) => uses.every(({ id }) => named(used, id).exclusive().isEmpty));
  if (idle.length === 0) return `another task uses a volume on ${holders[0]!.offer.hostname}`;
  return { ...cluster, agents: idle };
}

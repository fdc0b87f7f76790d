/** Describes a persistent volume to the code that keeps it on disk. */
import { type Resource, Resource_DiskInfo_Source_Type as SourceType, Volume_Mode as VolumeMode } from "../../../wire/gen/mesos/v1/mesos.ts";
import { pathComponents } from "../containers/privileges.ts";
import { THOUSANDTHS, unitsOf } from "../resources/scalars.ts";

const MEBIBYTE = 1024 * 1024;

/** `root` is the directory that the agent's `--resources` names. A relative one is below the work directory. */
export type VolumeDisk = { readonly type: "ROOT" } | { readonly type: "PATH" | "MOUNT"; readonly root: string };

export interface VolumeSpec {
  /** The role of the innermost reservation. Together with `id` it identifies the volume on its agent. */
  readonly role: string;
  readonly id: string;
  readonly disk: VolumeDisk;
  readonly bytes: number;
  readonly isShared: boolean;
}

/** Returns undefined unless the resource is a persistent volume. Accepts the old and the new format of reservations. */
export function volumeSpecOf(resource: Resource): VolumeSpec | undefined {
  const { persistence, source } = resource.disk ?? {};
  if (persistence === undefined) return undefined;
  return {
    role: resource.reservations.at(-1)?.role ?? resource.role ?? "*",
    id: persistence.id ?? "",
    disk:
      source?.type === SourceType.PATH
        ? { type: "PATH", root: source.path?.root ?? "" }
        : source?.type === SourceType.MOUNT
          ? { type: "MOUNT", root: source.mount?.root ?? "" }
          : { type: "ROOT" },
    // Sizes are compared in thousandths, so a task may name a slightly different one for the same volume.
    bytes: Math.round(unitsOf(Math.round((resource.scalar?.value ?? 0) * THOUSANDTHS)) * MEBIBYTE),
    isShared: resource.shared !== undefined,
  };
}

/** Two specifications with the same key refer to the same data. The size is not part of it. */
export function volumeKey({ role, id, disk }: VolumeSpec): string {
  return JSON.stringify([role, id, disk.type, disk.type === "ROOT" ? "" : disk.root]);
}

/** A volume as one task uses it. */
export interface VolumeMount {
  readonly volume: VolumeSpec;
  /** Relative to the sandbox, and normalized. */
  readonly path: string;
  readonly isReadOnly: boolean;
}

export function volumeMountsOf(resources: readonly Resource[]): VolumeMount[] {
  return resources.flatMap((resource) => {
    const volume = volumeSpecOf(resource);
    if (volume === undefined) return [];
    const { containerPath = "", mode } = resource.disk?.volume ?? {};
    return [{ volume, path: pathComponents(containerPath).join("/"), isReadOnly: mode === VolumeMode.RO }];
  });
}

/** The mebibytes of `disk` that are not persistent volumes, and so belong to the sandbox. */
export function sandboxMebibytes(resources: readonly Resource[]): number {
  return resources.reduce((sum, { name, scalar, disk }) => sum + (name === "disk" && disk?.persistence === undefined ? (scalar?.value ?? 0) : 0), 0);
}

/** Returns the innermost mount that contains a path of the sandbox, and the components of the path below it. */
export function mountContaining<Mount extends Pick<VolumeMount, "path">>(
  mounts: readonly Mount[],
  path: string,
): { readonly mount: Mount; readonly below: string[] } | undefined {
  const normalized = `${pathComponents(path).join("/")}/`;
  const mount = mounts.filter((each) => normalized.startsWith(`${each.path}/`)).toSorted((a, b) => b.path.length - a.path.length)[0];
  return mount && { mount, below: pathComponents(normalized.slice(mount.path.length)) };
}

/**
 * Named volumes whose `driver_opts` have the type tmpfs. Containers cannot share a tmpfs here, so:
 *
 *   the volume has           it becomes
 *   one mount                a tmpfs of each instance
 *   several, or a subpath    a volume on disk, which starts empty with the owner and the mode of the tmpfs
 */
import { parseDockerSize } from "../../core/model/containers/docker-values.ts";
import type { Field } from "../../frameworks/common/documents/field.ts";
import { fieldAt } from "../../frameworks/services/definitions/field-paths.ts";
import type { Draft } from "./draft.ts";
import type { Fill } from "./local-content.ts";
import { addLocalImage } from "./local-images.ts";
import type { Report } from "./report.ts";
import type { VolumeUse } from "./volume-uses.ts";

export interface TmpfsOptions {
  readonly field: Field;
  /** The options of `mount`, such as `size=64m`. */
  readonly list: readonly string[];
}

/** Returns undefined unless the volume is a tmpfs. */
export function readTmpfsOptions(volume: Field, report: Report): TmpfsOptions | undefined {
  if (fieldAt(volume, "driver_opts.type")?.string() !== "tmpfs") return undefined;
  return report.object(fieldAt(volume, "driver_opts")!, (keys) => {
    keys.ignore("type", "device");
    const list = keys.get("o")?.string().split(",").filter(Boolean) ?? [];
    if (list.some((option) => /^(uid|gid|mode)=(?!\d+$)/.test(option))) {
      keys.require("o").refuse("has a uid, gid or mode that is not a number", "Write them like uid=1000,mode=0750.");
    }
    return { field: keys.self, list };
  });
}

/** Adds the tmpfs volumes that have one mount to their services. Returns the uses whose data is stored. */
export function mountTmpfsVolumes(uses: readonly VolumeUse[]): VolumeUse[] {
  const byKey = Map.groupBy(uses, ({ key }) => key);
  return uses.flatMap((use) => {
    const { draft, mount, key, tmpfs } = use;
    if (tmpfs === undefined) return use;
    if (byKey.get(key)!.length === 1 && mount.subpath === undefined) {
      draft.check(() => addTmpfs(draft, use, tmpfs));
      return [];
    }
    const message = `a tmpfs cannot be shared here, so ${mount.source} is a volume on disk, which keeps its files`;
    draft.project.report.warn(tmpfs.field, message, "If they must stay in memory, give each mount its own volume.");
    const bytes = parseDockerSize(optionOf(tmpfs, "size") ?? "") ?? 0;
    return { ...use, size: use.size ?? (Math.ceil(bytes / 2 ** 20) || undefined) };
  });
}

/** Unlike the key `tmpfs`, such a volume lets programs run by default. */
function addTmpfs(draft: Draft, { mount }: VolumeUse, { field, list }: TmpfsOptions): void {
  draft.addParameter(field, "tmpfs", `${mount.target}:${["exec", ...list, ...(mount.isReadOnly ? ["ro"] : [])].join(",")}`);
  draft.mounts = draft.mounts.filter((each) => each !== mount);
  if (draft.replicas > 1) draft.notes.push(`each instance has its own tmpfs for the volume ${mount.source}`);
}

/** Only a filled directory gets an owner and a mode, so the volume is filled from an empty image. */
export function tmpfsFill({ draft: { project }, tmpfs }: VolumeUse): Fill | undefined {
  if (tmpfs === undefined) return undefined;
  const from = addLocalImage(project.localImages, `initial-${project.name}-tmpfs`, { kind: "directory", path: "/dev/null" });
  const [mode = "1777", uid, gid] = ["mode", "uid", "gid"].map((name) => optionOf(tmpfs, name));
  const owner = (uid ?? gid) === undefined ? {} : { uid: Number(uid ?? 0), gid: Number(gid ?? 0) };
  return { from, access: { mode: mode.replace(/^0+/, "").padStart(3, "0"), ...owner } };
}

function optionOf({ list }: TmpfsOptions, name: string): string | undefined {
  return list.findLast((option) => option.startsWith(`${name}=`))?.slice(name.length + 1);
}

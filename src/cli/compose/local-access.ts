/** Gives the copies of local files the owners and modes that a bind mount would show. */
import type { FileAccess } from "../../core/model/containers/docker-annotations.ts";
import type { Draft } from "./draft.ts";
import type { TreeEntry } from "./links.ts";
import type { Mount } from "./mount.ts";
import type { LocalStats } from "./sources.ts";

export type Access = Omit<FileAccess, "path">;

export function accessOf({ kind, mode, uid, gid }: LocalStats): Access {
  const kept = mode & (kind === "directory" ? 0o3777 : 0o777);
  return { mode: kept.toString(8).padStart(3, "0"), ...(uid !== undefined && { uid, gid }) };
}

/** Whether only its owner may read it. */
export function isPrivate({ mode }: Pick<LocalStats, "mode">): boolean {
  return (mode & 0o044) === 0;
}

export function warnOfSetIdBits({ project }: Draft, { field, source }: Mount, entries: readonly TreeEntry[]): void {
  const found = entries.find(({ kind, mode, isLink }) => kind === "file" && !isLink && (mode & 0o6000) !== 0);
  if (found === undefined) return;
  const name = found.name === "" ? source : `${source.replace(/\/$/, "")}/${found.name}`;
  project.report.warn(field, `${name} loses its set-user-ID or set-group-ID bit`, "If the service needs it, put the program into the image.");
}

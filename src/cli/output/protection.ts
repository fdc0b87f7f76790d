/** Describes the copies and backups of volumes, for `status`, `service status` and `doctor`. */
import type { LastSave, ProtectionReport, VolumeProtection } from "../../core/model/volumes/volume-protection.ts";
import { age, counted } from "./render.ts";

export function describeSaves({ copy, backup }: VolumeProtection, nowMs: number): string {
  const describe = (noun: string, save: LastSave | undefined, host?: string): string => {
    if (save?.takenAt === undefined) return save === undefined ? `no ${noun}` : `no ${noun} yet`;
    return `last ${noun} ${age(nowMs - save.takenAt)} ago${host === undefined ? "" : ` on ${host}`}`;
  };
  return `${describe("copy", copy, copy?.host)}, ${describe("backup", backup)}`;
}

export function summarizeProtection({ total, withoutCopy, withWarnings }: ProtectionReport): string {
  const details = [withoutCopy > 0 && `${withoutCopy} without a copy`, withWarnings > 0 && `${withWarnings} with warnings`].filter(Boolean);
  return `${counted(total, "instance")} with volumes, ${details.join(", ") || "all copies are current"}`;
}

export function describeVolumes(volumes: VolumeProtection, nowMs: number): string {
  const { service, index, usage } = volumes;
  return `${service}, instance ${index}: ${describeSaves(volumes, nowMs)}${usage === undefined ? "" : `; ${usage}`}`;
}

/** Reads `durability`, and checks that the service's volumes can have snapshots. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, isStateful, persistentVolumes } from "./app.ts";
import { DEFAULT_LEASE_SECONDS, type Durability, needsSnapshots } from "./durability.ts";
import { wantsImageVolumes } from "./image-volumes.ts";
import { readBackup } from "./read-backup.ts";

export function readDurability(field: Field | undefined): Durability | undefined {
  if (field === undefined) return undefined;
  if (field.node.kind !== "object") field.refuse("must be an object", "Write durability: { copies: 1 }.");
  return field.object((fields) => {
    const copies = readCopies(fields.get("copies"));
    const keep = fields.get("keep")?.object((each) => ({
      hourly: each.get("hourly")?.integer({ max: 72 }),
      daily: each.get("daily")?.integer({ max: 60 }),
    }));
    const onHostLoss = fields.get("onHostLoss")?.oneOf(["wait", "recover"]) ?? "wait";
    if (onHostLoss === "recover" && copies === 0) fields.require("onHostLoss").refuse("needs a copy to recover from", "Set copies to 1.");
    const leaseSeconds = fields.get("leaseSeconds")?.integer({ min: 6, max: 3_600 }) ?? DEFAULT_LEASE_SECONDS;
    if (onHostLoss === "wait" && leaseSeconds !== DEFAULT_LEASE_SECONDS) {
      fields.require("leaseSeconds").warn("has no effect without automatic recovery", "Add onHostLoss: recover, or remove it.");
    }
    return {
      copies,
      everySeconds: fields.get("everySeconds")?.integer({ min: 1, max: 86_400 }) ?? 60,
      keep: { hourly: keep?.hourly ?? 24, daily: keep?.daily ?? 7 },
      onHostLoss,
      leaseSeconds,
      backup: readBackup(fields.get("backup")),
    };
  });
}

function readCopies(field: Field | undefined): Durability["copies"] {
  const count = field?.integer({ max: Number.MAX_SAFE_INTEGER }) ?? 1;
  return count === 0 || count === 1 ? count : field!.refuse("must be 0 or 1", "Use 1: each instance then has its live volumes and one standby copy.");
}

/** The volume for an image's `VOLUME`s is added later, when the image is known. */
export function checkDurability(fields: Fields, app: App): void {
  if (app.durability === undefined) return;
  const field = fields.get("durability")!;
  if (!isStateful(app) && !wantsImageVolumes(app)) field.refuse("needs persistent volumes", "Add a persistent volume, or remove durability.");
  if (!needsSnapshots(app)) return;
  const types = new Set(persistentVolumes(app).map(({ persistent }) => persistent.type));
  if (types.has("mount")) field.refuse("cannot be used with a volume of type mount", "Use the type root or path, or remove durability.");
  if (types.size > 1) field.refuse("needs all persistent volumes on one disk", "Give them the same type, root or path.");
}

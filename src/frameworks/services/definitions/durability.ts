/** How the volumes of a service survive the loss of a host, or of the cluster. */
import type { Retention } from "../../../core/model/volumes/copy-tasks.ts";
import { type App, isStateful, persistentVolumes } from "./app.ts";
import type { Backup } from "./backup.ts";

export const DEFAULT_LEASE_SECONDS = 60;

export interface Durability {
  /** With 1, each instance's volumes have a standby copy on another host. */
  readonly copies: 0 | 1;
  readonly everySeconds: number;
  readonly keep: Retention;
  /** With `recover`, an instance whose host is lost continues on its copy without a command. */
  readonly onHostLoss: "wait" | "recover";
  /** With `recover`: how long an instance runs without contact to its copy and to the framework. */
  readonly leaseSeconds: number;
  readonly backup?: Backup | undefined;
}

/** Whether each instance's volumes have a standby copy. A definition may ask for one before the volume for its image has been added. */
export function wantsCopy(app: App): boolean {
  return app.durability?.copies === 1 && isStateful(app);
}

/** Whether the volumes are stored in an image with snapshots. Otherwise they are plain directories. */
export function needsSnapshots(app: App): boolean {
  return wantsCopy(app) || (app.durability?.backup !== undefined && isStateful(app));
}

/** The length of the lease that an instance must hold, or undefined if it needs none. */
export function leaseSecondsOf(app: App): number | undefined {
  return wantsCopy(app) && app.durability!.onHostLoss === "recover" ? app.durability!.leaseSeconds : undefined;
}

export interface CopyRecommendation {
  /** The services of the same change that share its volumes. Absent if there are none. */
  readonly guests?: readonly string[];
  readonly id: string;
  /** The MiB of one instance's volumes. */
  readonly size: number;
}

/** Any `durability`, even `copies: 0`, is the owner's decision, and ends the recommendation. */
export function copyRecommendation(app: App): CopyRecommendation | undefined {
  const volumes = persistentVolumes(app).map(({ persistent }) => persistent);
  const canBeCopied = volumes.length > 0 && volumes.every(({ type }) => type !== "mount" && type === volumes[0]!.type);
  if (!canBeCopied || app.durability !== undefined || app.refillsVolumes === true) return undefined;
  return { id: app.id, size: volumes.reduce((sum, { size }) => sum + size, 0) };
}

/**
 * Decides how much of an agent's disk the images of an owner and of a project may take, and which images a pull may remove (6.14).
 *
 * A restricted owner may hold as much as it leaves free, so a new owner always finds room. Each group that contains a project leaves a
 * tenth of the owner's share to the owner's other groups.
 */
import { groupsOf } from "../../core/model/images/project-groups.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { printable } from "../../util/base/printable.ts";
import { reserveFor } from "../../util/base/reserve.ts";
import { type Account, type Amounts, type Charge, NO_OWNER, sum } from "./charges.ts";

export type Measure = keyof Amounts;

export interface Puller extends Account {
  /** An owner that may run tasks as root has no share. Its projects do. */
  readonly isRestricted: boolean;
}

/** The free space and inodes, less those that must stay free. Either may be negative. */
export type Room = Pick<Amounts, "bytes" | "files">;

export interface Shortage {
  readonly measure: Measure;
  /** Whose limit is exceeded. */
  readonly limit: "disk" | "owner" | "project";
  /** The total of the owner or the project, including the pull. */
  readonly held: number;
}

/** An image that no run uses. */
export interface UnusedImage {
  readonly account: Account;
  /** The accounts whose runs have used it lately. */
  readonly recentUsers: readonly Account[];
}

/** Keeps the list of all images within one message of containerd. */
export const MAX_IMAGES = { restricted: 500, unrestricted: 2_000 } as const;
const MEASURES: readonly Measure[] = ["bytes", "files", "images"];

export function hasShare({ isRestricted, project }: Puller): boolean {
  return isRestricted || project !== undefined;
}

/** `charges` include the pulls in progress. Returns undefined if the puller is within all its limits. */
export function findShortage(puller: Puller, charges: readonly Charge[], room: Room): Shortage | undefined {
  const own = charges.filter(({ owner }) => owner === puller.owner);
  const groups = groupsOf(puller).map((group) => inGroup(own, group));
  for (const measure of MEASURES) {
    const held = sum(own, measure);
    const left = leftFor(puller, measure, held, room);
    if (left < 0) return { measure, held, limit: measure !== "images" && room[measure] < 0 ? "disk" : "owner" };
    const heldByGroups = groups.map((group) => sum(group, measure));
    const reserved = heldByGroups.reduce((total, each) => total + reserveFor(each, held + left), 0);
    if (left < reserved) return { measure, held: heldByGroups.at(-1)!, limit: "project" };
  }
  return undefined;
}

/**
 * Returns whether a pull that is short of `measure` may remove an image. It may remove those of its own project, unless others have used
 * them lately. It may remove any other only if no run has used it lately, and its side holds more than the puller's.
 */
export function removalRule(puller: Account, charges: readonly Charge[], measure: Measure): (image: UnusedImage) => boolean {
  const byOwner = sumByOwner(charges, measure);
  const ofOwner = byOwner.get(puller.owner) ?? 0;
  const own = charges.filter(({ owner }) => owner === puller.owner);
  const groups = groupsOf(puller);
  // For each group that the puller shares with another project, beginning with the root: whether the rest of it holds more than the puller's part.
  const parts = [...groups.map((group) => inGroup(own, group)), own.filter((charge) => isSameAccount(charge, puller))];
  const isRestLarger = parts.map((part, depth) => sum(parts[depth - 1] ?? own, measure) > 2 * sum(part, measure));
  return ({ account, recentUsers }) => {
    if (isSameAccount(account, puller)) return recentUsers.every((user) => isSameAccount(user, puller));
    if (recentUsers.length > 0) return false;
    if (account.owner === puller.owner) return isRestLarger[groupsOf(account).filter((group) => groups.includes(group)).length]!;
    return measure !== "images" && (byOwner.get(account.owner) ?? 0) > ofOwner;
  };
}

/** Returns whether the clean-up of a filling disk keeps an image: an owner that holds no more than is available has used it lately. */
export function protectionRule(charges: readonly Charge[], availableBytes: number): (image: UnusedImage) => boolean {
  const byOwner = sumByOwner(charges, "bytes");
  return ({ recentUsers }) => recentUsers.some(({ owner }) => owner !== NO_OWNER.owner && (byOwner.get(owner) ?? 0) <= availableBytes);
}

/** Names only what the puller itself holds. */
export function shortageError({ owner, project = "", isRestricted }: Puller, { measure, limit, held }: Shortage): MesarchError {
  if (limit === "disk") {
    const what = measure === "bytes" ? "space" : "inodes";
    return new MesarchError("exhausted", `the agent's disk has no ${what} for it, apart from what is kept for volumes and running tasks`, {
      remedy: "Use a smaller image, or have an operator make room on the agent's host.",
    });
  }
  const amount = { bytes: `${Math.floor(held / 1024 ** 2)} MiB`, files: `${held} files`, images: `${held} names` }[measure];
  const rule = measure === "images" ? `may have ${maxImages(isRestricted)}` : "may take only as much of the disk as it leaves free";
  const message =
    limit === "owner"
      ? `with it, the images of '${printable(owner)}' would take at least ${amount} on this agent, and an owner ${rule}`
      : `with it, the images of ${printable(project)} would take at least ${amount} on this agent, and the rest is kept for its owner's other projects`;
  const remedy = "Use a smaller image, stop tasks with other images on this agent, or have an operator make room on its host.";
  return new MesarchError("exhausted", message, { remedy });
}

export function isSameAccount(a: Account, b: Account): boolean {
  return a.owner === b.owner && a.project === b.project;
}

/** Returns how much more the owner may take. Each unit that a restricted owner takes also lowers the room that it is compared with. */
function leftFor({ isRestricted }: Puller, measure: Measure, held: number, room: Room): number {
  if (measure === "images") return maxImages(isRestricted) - held;
  return isRestricted ? (room[measure] - held) / 2 : room[measure];
}

function sumByOwner(charges: readonly Charge[], measure: Measure): Map<string, number> {
  return new Map([...Map.groupBy(charges, ({ owner }) => owner)].map(([owner, each]) => [owner, sum(each, measure)]));
}

function maxImages(isRestricted: boolean): number {
  return isRestricted ? MAX_IMAGES.restricted : MAX_IMAGES.unrestricted;
}

function inGroup(charges: readonly Charge[], group: string): Charge[] {
  return charges.filter(({ project = "" }) => `${project}/`.startsWith(`${group}/`));
}

/** Chooses the resources that `mesarch reserve` and `mesarch unreserve` change. */
import { resolve } from "node:path";
import { assign } from "../../core/model/resources/fits.ts";
import { isVolume, type ResourceEntry, withTraits } from "../../core/model/resources/resource-entries.ts";
import { isDynamicallyReserved, isRevocable, reservationsOf, UNRESERVED } from "../../core/model/resources/resource-traits.ts";
import { Resources } from "../../core/model/resources/resources.ts";
import { isWithin } from "../../core/model/offers/roles.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { UsageError } from "../config/usage-error.ts";
import type { AgentResources } from "./agent-resources.ts";
import { amountsText } from "./views.ts";

export interface Selection {
  readonly role: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The root of the PATH or MOUNT disk that `disk` refers to. Default: the root disk. */
  readonly root?: string | undefined;
}

export function parseAmounts(text: string): Resources {
  const parsed = Resources.parse(text);
  if (!parsed.ok) throw new UsageError(`${text}: ${parsed.error}`);
  if (parsed.value.isEmpty) throw new UsageError("no resources are given (was a variable not set?)");
  if (parsed.value.hasReservations) throw new UsageError(`${text}: name the role with --role`);
  return parsed.value;
}

export function parseLabels(pairs: readonly string[] = []): Record<string, string> {
  return Object.fromEntries(
    pairs.map((pair) => {
      const at = pair.indexOf("=");
      if (at < 1) throw new UsageError(`--label ${pair} must have the form KEY=value`);
      return [pair.slice(0, at), pair.slice(at + 1)];
    }),
  );
}

/** Returns free resources that the role can reserve: those of a parent role's reservation without labels first, then unreserved ones. */
export function reservable({ hostname, free }: AgentResources, amounts: Resources, { role, root }: Selection): Resources {
  const isOfParent = (entry: ResourceEntry): boolean =>
    entry.role !== role && isWithin(role, entry.role) && reservationsOf(entry).every(({ labels }) => labels.length === 0);
  const usable = free.entries.filter((entry) => isCandidate(entry, root));
  return take(
    [...usable.filter(isOfParent), ...usable.filter((entry) => entry.role === UNRESERVED)],
    amounts,
    `${hostname} has too little unreserved and unused`,
  );
}

/** Returns the unused resources of the role's dynamic reservations with exactly these labels: all of them, or the given amounts. */
export function unreservable({ hostname, free }: AgentResources, amounts: Resources | undefined, { role, labels, root }: Selection): Resources {
  const wanted = Object.entries(labels);
  const hasLabels = (entry: ResourceEntry): boolean => {
    const own = reservationsOf(entry).at(-1)!.labels;
    return own.length === wanted.length && own.every(({ key, value = "" }) => labels[key] === value);
  };
  const reserved = free.entries.filter((entry) => entry.role === role && isDynamicallyReserved(entry) && !isVolume(entry) && hasLabels(entry));
  if (reserved.length === 0) {
    throw new MesarchError(
      "not_found",
      `${hostname} has no unused dynamic reservation of the role ${role} with ${wanted.length === 0 ? "no" : "these"} labels`,
      {
        remedy: "See: mesarch reserve list. A volume must be destroyed before its disk is unreserved.",
      },
    );
  }
  if (amounts === undefined) return Resources.of(root === undefined ? reserved : reserved.filter((entry) => isOnDisk(entry, root)));
  return take(
    reserved.filter((entry) => isCandidate(entry, root)),
    amounts,
    `the reservation on ${hostname} has too little unused`,
  );
}

export function isOnDisk({ traits }: ResourceEntry, root: string): boolean {
  return traits?.source !== undefined && resolve("/", traits.source.root) === resolve("/", root);
}

function isCandidate(entry: ResourceEntry, root: string | undefined): boolean {
  if (isVolume(entry) || isRevocable(entry)) return false;
  return entry.name !== "disk" || (root === undefined ? entry.traits?.source === undefined : isOnDisk(entry, root));
}

function take(candidates: readonly ResourceEntry[], amounts: Resources, shortage: string): Resources {
  const taken = assign(Resources.none, amounts, candidates);
  if (typeof taken === "string") {
    const left = amountsText(candidates.filter(({ name }) => name === taken).map((entry) => withTraits(entry, { reservations: [] })));
    throw new MesarchError("conflict", `${shortage} ${taken}: ${left || "none"}`, { remedy: "See: mesarch agent list, and mesarch reserve list" });
  }
  const partial = taken.entries.find((entry) => !Resources.of(candidates).contains(Resources.of([entry])));
  if (partial === undefined) return taken;
  throw new UsageError(`a MOUNT disk can only be taken whole: ${amountsText(candidates.filter(({ name }) => name === partial.name))}`);
}

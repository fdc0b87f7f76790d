/**
 * Decides which definition a rollback restores (6.11). The target decides what runs. Each protection is the stricter one of the
 * target and the current version, and the current one if neither is stricter.
 *
 *     protection                  the result has
 *     basicAuth, allow, TLS       see rollback-routes.ts
 *     outbound: false             it, if either version does
 *     allowFrom, networkGroups    the target's list if the current one admits all of its entries, or else the current list
 *     a public port               see rollback-ports.ts
 *     copies                      them if either version does, with the shorter interval and the longer retention
 *     backups                     the current ones, or else the target's. Of two retentions in one repository, the longer one
 *
 *     the target lacks            a manual rollback    an automatic one
 *     a protected route's port    is refused           closes that route
 *     the volume of a copy        is refused           keeps the volume unmounted, or drops the copy if no volume exists yet
 *     an address to isolate       is refused           is refused
 */
import { MesarchError } from "../../../sdk/index.ts";
import { sameContent } from "../../../util/base/same-content.ts";
import { type AllowedClient, type App, isStateful, isStep, persistentVolumes } from "./app.ts";
import { type Backup, KEEP_PERIODS } from "./backup.ts";
import { needsRestart } from "./difference.ts";
import type { Durability } from "./durability.ts";
import { wantsImageVolumes } from "./image-volumes.ts";
import { hasOwnAddress, isOnHostNetwork, networkGroupsOf } from "./isolation.ts";
import { isolationGaps } from "./protection-gaps.ts";
import { hasCopies, protectsData } from "./protections.ts";
import { mergePorts } from "./rollback-ports.ts";
import { mergeRoutes, type Neighbors } from "./rollback-routes.ts";

export interface Rollback extends Neighbors {
  readonly current: App;
  readonly target: App;
  readonly isAutomatic: boolean;
  /** Whether the service's persistent volumes have been created. */
  readonly hasVolumes: boolean;
}

export interface Restored {
  readonly app: App;
  /** Describes each protection that the target lacks. A description follows "keeps". */
  readonly kept: readonly string[];
}

const APPLY_INSTEAD = "Apply a file that has the earlier program, and only the protections that you still want.";

/** Throws "conflict" if the target cannot have one of the protections. */
export function restoredApp(rollback: Rollback): Restored {
  const { current, target } = rollback;
  const routed = withRoutes(rollback);
  const ports = mergePorts(current, routed.app);
  const isolation = isolationOf(current, target);
  const app = withDurability(rollback, { ...routed.app, ...isolation, ...ports.fields });
  const kept = [
    ...routed.kept,
    ...ports.kept,
    ...(["networkGroups", "allowFrom", "outbound"] as const).flatMap((field) => (sameContent(app[field], target[field]) ? [] : [`its ${field}`])),
    ...(sameContent(app.durability, target.durability) || app.durability === undefined ? [] : [`its ${describeDurability(app.durability)}`]),
  ];
  return { app, kept };
}

/** Whether instances of the two versions differ, but only in protections that a rollback from `current` would keep. */
export function differsOnlyInProtections(current: App, target: App): boolean {
  const restored = { ...target, ...mergePorts(current, target).fields, durability: stricterDurability(current.durability, target.durability) };
  return needsRestart(current, target) && !needsRestart(restored, current);
}

function withRoutes(rollback: Rollback): Restored {
  const { current, target, isAutomatic } = rollback;
  const merged = mergeRoutes(current, target, rollback);
  if (merged.problem !== undefined) throw refusal(current, merged.problem);
  const [portless] = merged.portless;
  if (portless !== undefined && !isAutomatic) throw refusal(current, `that version has no port for the protected route ${portless}`);
  if (merged.routes === undefined) return { app: target, kept: merged.kept };
  return { app: { ...target, routes: merged.routes, labelRoutes: undefined }, kept: merged.kept };
}

function isolationOf(current: App, target: App): Partial<App> {
  if (!hasOwnAddress(current)) return {};
  if (isOnHostNetwork(target) && (current.outbound ?? current.networkGroups ?? current.allowFrom) !== undefined) {
    throw refusal(current, "that version runs on the host's network, where the service's isolation has no effect");
  }
  if (!hasOwnAddress(target)) return {};
  const ineffective = new Set(isolationGaps(current).map(({ field }) => field));
  const lost = isolationGaps({ ...target, allowFrom: current.allowFrom, outbound: current.outbound }).find(({ field }) => !ineffective.has(field));
  if (lost !== undefined) throw refusal(current, `in that version, ${lost.field} ${lost.message}`);
  const hasFewerGroups = networkGroupsOf(target).every((group) => networkGroupsOf(current).includes(group));
  const hasFewerClients = (target.allowFrom ?? []).every((client) => current.allowFrom?.some((each) => includesClient(each, client)));
  return {
    networkGroups: hasFewerGroups ? target.networkGroups : current.networkGroups,
    allowFrom: hasFewerClients ? target.allowFrom : current.allowFrom,
    outbound: current.outbound ?? target.outbound,
  };
}

function includesClient(outer: AllowedClient | "*", inner: AllowedClient | "*"): boolean {
  if (outer === "*" || inner === "*") return outer === "*";
  return outer.owner === inner.owner && (outer.group ?? inner.group) === inner.group;
}

function withDurability({ current, isAutomatic, hasVolumes }: Rollback, app: App): App {
  if (!protectsData(current.durability)) return app;
  const durability = stricterDurability(current.durability, app.durability);
  const types = new Set(persistentVolumes(app).map(({ persistent }) => persistent.type));
  if (types.size === 0 ? wantsImageVolumes(app) : types.size === 1 && !types.has("mount")) return { ...app, durability };
  if (!isStateful(current) || (isAutomatic && !hasVolumes)) return app;
  const canHoldVolumes = !isStateful(app) && !isStep(app) && app.everyHost !== true && app.volumesFrom === undefined;
  if (isAutomatic && canHoldVolumes) return { ...withVolumesOf(current, app), durability };
  throw refusal(current, `that version lacks the volume of the service's ${hasCopies(current) ? "copies" : "backups"}`);
}

/** Also replaces the fields that must agree with persistent volumes. */
function withVolumesOf(current: App, app: App): App {
  const { role, acceptedResourceRoles, upgradeStrategy, unreachableStrategy } = current;
  const container = { type: "MESOS" as const, ...app.container, volumes: [...(app.container?.volumes ?? []), ...persistentVolumes(current)] };
  return { ...app, container, role, acceptedResourceRoles, upgradeStrategy, unreachableStrategy, canary: undefined, autoscale: undefined };
}

function stricterDurability(current: Durability | undefined, target: Durability | undefined): Durability | undefined {
  if (!protectsData(current)) return target;
  if (!protectsData(target)) return current;
  const copied = current.copies >= target.copies ? current : target;
  return {
    ...copied,
    everySeconds: current.copies === target.copies ? Math.min(current.everySeconds, target.everySeconds) : copied.everySeconds,
    keep: { hourly: Math.max(current.keep.hourly, target.keep.hourly), daily: Math.max(current.keep.daily, target.keep.daily) },
    backup: stricterBackup(current.backup, target.backup),
  };
}

function stricterBackup(current: Backup | undefined, target: Backup | undefined): Backup | undefined {
  if (current === undefined || current.repository !== target?.repository) return current ?? target;
  const [{ keep }, { keep: earlier }] = [current, target];
  const keptMore = earlier === "all" || (keep !== "all" && KEEP_PERIODS.every((period) => (earlier[period] ?? 0) >= (keep[period] ?? 0)));
  return keptMore ? { ...current, keep: earlier } : current;
}

function describeDurability({ copies, backup }: Durability): string {
  return [...(copies > 0 ? ["copies"] : []), ...(backup === undefined ? [] : ["backups"])].join(" and ");
}

function refusal({ id }: App, reason: string): MesarchError {
  return new MesarchError("conflict", `${id} would lose a protection, because ${reason}`, { remedy: APPLY_INSTEAD });
}

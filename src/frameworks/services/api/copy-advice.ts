/** Warns about the effects of a change on copies: conversions, and copies that cannot be made. */
import { type App, isStateful } from "../definitions/app.ts";
import { type CopyRecommendation, copyRecommendation, needsSnapshots, wantsCopy } from "../definitions/durability.ts";
import type { ServiceChange } from "../views.ts";
import type { ApiContext } from "./access.ts";

export function recommendedCopies(changes: readonly ServiceChange[]): CopyRecommendation[] {
  const byHolder = Map.groupBy(changes, ({ after }) => after?.volumesFrom);
  return changes.flatMap(({ id, after }) => {
    const recommendation = after && copyRecommendation(after);
    const guests = byHolder.get(id)?.map((guest) => guest.id);
    return recommendation === undefined ? [] : [{ ...recommendation, ...(guests && { guests }) }];
  });
}

export function conversionWarnings(changes: readonly ServiceChange[]): string[] {
  return changes.flatMap(({ id, before, after }) => {
    if (before === undefined || after === undefined || !isStateful(before)) return [];
    const losesCopy = wantsCopy(before) && !wantsCopy(after) ? [`${id} gives up its standby copy, with the snapshots there.`] : [];
    if (needsSnapshots(before) === needsSnapshots(after)) return losesCopy;
    const target = needsSnapshots(after) ? "an image with snapshots" : "plain directories";
    return [...losesCopy, `${id}: each instance restarts, and stays stopped while its files are copied into ${target}.`];
  });
}

/** A host without Btrfs is known only when an instance runs there, and the service's view then reports it. */
export async function singleHostWarnings({ cluster }: ApiContext, changes: readonly ServiceChange[]): Promise<string[]> {
  const asking = changes.filter(({ before, after }) => after !== undefined && wantsCopy(after) && (before === undefined || !wantsCopy(before)));
  const snapshot = asking.length === 0 ? undefined : await cluster?.read();
  if (snapshot === undefined || snapshot.agents.length > 1) return [];
  return asking.map(({ id }) => `${id} cannot get a copy, because the cluster has no second host. The copy is made when one joins.`);
}

/** `requested` are the definitions as the caller wrote them. */
export function droppedCopyWarnings(requested: readonly App[], changes: readonly ServiceChange[]): string[] {
  const asking = new Set(requested.flatMap(({ id, durability }) => (durability === undefined ? [] : [id])));
  return changes
    .filter(({ id, after }) => asking.has(id) && after?.durability === undefined)
    .map(({ id }) => `${id}: durability has no effect, because you may not reserve a volume for its image. Set role to one of your own roles.`);
}

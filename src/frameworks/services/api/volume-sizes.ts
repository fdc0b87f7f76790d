/** Compares the sizes in a change with the files that the volumes hold. */
import { printable } from "../../../util/base/printable.ts";
import { persistentVolumes } from "../definitions/app.ts";
import { defaultSizedVolumes } from "../definitions/default-sizes.ts";
import { needsSnapshots } from "../definitions/durability.ts";
import type { Queries } from "../machine/views/queries.ts";
import type { ServiceChange } from "../views.ts";
import { fillingVolume, shareUsed } from "../volume-views.ts";

const MAX_WARNINGS = 20;

/** Returns a warning for the fullest volume of each service, if that is filling. */
export function compareSizes(queries: Pick<Queries, "volumeUsage">, changes: readonly ServiceChange[]): string[] {
  const warnings = changes.values().flatMap((change) => compare(queries, change));
  return [...warnings.take(MAX_WARNINGS)];
}

function compare(queries: Pick<Queries, "volumeUsage">, { id, before, after }: ServiceChange): string[] {
  const measured = before === undefined ? [] : queries.volumeUsage(id);
  if (after === undefined || measured.length === 0) return [];
  const sizes = new Map(persistentVolumes(after).map(({ containerPath, persistent }) => [containerPath, persistent.size]));
  const defaultSized = defaultSizedVolumes(after);
  const isConverted = needsSnapshots(after) && !needsSnapshots(before!);
  const planned = measured.map((usage) => {
    const size = Math.max(usage.size, sizes.get(usage.containerPath) ?? 0);
    const grows = !usage.isLimited && defaultSized.has(usage.containerPath);
    // An image adds no limit to files that have exceeded their size already.
    return { ...usage, size, grows, isLimited: usage.isLimited || (isConverted && shareUsed({ ...usage, size }) <= 1) };
  });
  const [fullest] = planned.filter(({ grows }) => !grows).sort((a, b) => shareUsed(b) - shareUsed(a));
  const filling = fullest && fillingVolume(id, fullest);
  return filling === undefined ? [] : [printable(`${filling.cause}. ${filling.remedy}`)];
}

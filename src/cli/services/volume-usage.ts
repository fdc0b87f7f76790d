/** Shows how full the volumes of a service are. */
import type { ServiceView } from "../../frameworks/services/views.ts";
import { fillingVolume, mebibytesText, shareUsed, usageText, type VolumeUsageView } from "../../frameworks/services/volume-views.ts";

const MAX_LINES = 10;

/** The fullest volumes come first, because the list is cut off. */
export function volumeUsageLines({ id, volumeUsage = [] }: ServiceView): string[] {
  const rank = (usage: VolumeUsageView): number => (usage.grows ? 0 : shareUsed(usage));
  const shown = volumeUsage.toSorted((a, b) => rank(b) - rank(a)).slice(0, MAX_LINES);
  const lines = shown.flatMap((usage) => {
    const amount = usage.grows ? `${mebibytesText(usage.usedBytes)}, grows as needed` : usageText(usage);
    const filling = fillingVolume(id, usage);
    const warnings = filling === undefined ? [] : [`warning: ${filling.cause}. ${filling.remedy}`];
    return [`volume ${usage.containerPath} (instance ${usage.index}): ${amount}`, ...warnings];
  });
  return shown.length < volumeUsage.length ? [...lines, `${volumeUsage.length - shown.length} more volumes are listed with -o json`] : lines;
}

/** Keeps the latest measurement of each volume. It is not stored: the agents repeat it every few seconds. */
import type { VolumeUsage } from "../../../../core/model/usage-reports.ts";
import { defaultSizedVolumes } from "../../definitions/default-sizes.ts";
import type { VolumeUsageView } from "../../volume-views.ts";
import type { Instance } from "../instances/instance-state.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { persistenceId } from "./volume-resources.ts";

/** Ignores the volumes that the instance's index does not have. */
export function recordVolumeUsage(state: State, { service, record: { index } }: Instance, reported: readonly VolumeUsage[]): void {
  const volume = service.volumes.get(index);
  const own = volume?.disks.flatMap((_, position) => reported.find(({ id }) => id === persistenceId(volume, position)) ?? []) ?? [];
  if (own.length === 0) return;
  const byIndex = state.volumes.usage.get(service) ?? new Map<number, readonly VolumeUsage[]>();
  state.volumes.usage.set(service, byIndex.set(index, own));
}

/** Ordered by index. An index that is scaled down is left out, and so is a measurement of volumes that were replaced since. */
export function volumeUsageViews(state: State, service: Service): VolumeUsageView[] {
  const byIndex = state.volumes.usage.get(service);
  if (byIndex === undefined) return [];
  const defaultSized = defaultSizedVolumes(currentVersion(service).app);
  return service.record.indexes
    .toSorted((a, b) => a - b)
    .flatMap((index) => {
      const volume = service.volumes.get(index);
      if (volume === undefined) return [];
      return volume.disks.flatMap(({ containerPath, size }, position) => {
        const usage = byIndex.get(index)?.find(({ id }) => id === persistenceId(volume, position));
        if (usage === undefined) return [];
        const { id: _id, ...measured } = usage;
        return [{ index, host: volume.host, containerPath, size, grows: !usage.isLimited && defaultSized.has(containerPath), ...measured }];
      });
    });
}

/** Decides which instances discovery lists. */
import type { Instance } from "./instance-state.ts";

/** Instances on silent hosts stay listed if the service has no others: clients may reach hosts that the masters do not. */
export function isListed({ isReady, isPassing, service }: Instance): boolean {
  return isReady || (isPassing && service.readyCount === 0);
}

/** Proxies use every running task that has no failing health check, so an unlisted instance on a silent host is shown as unreachable. */
export function appearsUnreachable(instance: Instance): boolean {
  return instance.silence !== undefined && !isListed(instance);
}

/** Explains the conditions of running instances that a service's counts do not show. */
import type { Notice } from "../../views.ts";
import type { Instance } from "../instances/instance-state.ts";
import { hasRetriesLeft, isListed } from "../instances/listing.ts";
import { isArriving } from "../placement/rebalance-rules.ts";
import { isHalted, isHeldForLoopback, isYetToListen, LISTEN_TIMEOUT_MS } from "../rules/rollout-rules.ts";
import { currentVersion, isDeploying, type Service } from "../state.ts";
import { needsGrowth } from "../volumes/reservation-plan.ts";
import { checkNotices } from "../history/check-results.ts";
import { openPortNotices } from "./open-port-notices.ts";
import { imageNotices } from "./image-notices.ts";

const LOOPBACK = "answers only on loopback, not at the address that discovery publishes";

export function noticesOf(service: Service): Notice[] {
  const { id, deployment } = service.record;
  const { app: current, runVersion } = currentVersion(service);
  const hasRoutes = (current.routes?.length ?? 0) > 0;
  const running = [...service.instances.values()].filter(
    (each) => each.phase === "running" && each.record.stopReason === undefined && !isArriving(each),
  );
  const holdsRollout = (instance: Instance): boolean => isDeploying(service) && isHeldForLoopback(instance);
  const isPending = ({ isReady, isAvailable }: Instance): boolean => isDeploying(service) && isReady && !isAvailable;
  const notices: Notice[] = checkNotices(running);
  const add = (code: Notice["code"], applies: (instance: Instance) => boolean, message: string): void => {
    const indexes = running.filter(applies).map(({ record }) => record.index);
    if (indexes.length > 0) notices.push({ code, message, indexes });
  };
  add(
    "min_ready",
    (instance) => isPending(instance) && !holdsRollout(instance) && !isYetToListen(instance),
    `new instances must stay ready for ${(deployment?.minReadyMs ?? 0) / 1_000} s before the rollout continues (minReadySeconds)`,
  );
  add(
    "not_listening",
    (instance) => isPending(instance) && isYetToListen(instance),
    `the new version does not listen on its ports yet; the rollout waits up to ${LISTEN_TIMEOUT_MS / 1_000} s for that`,
  );
  add(
    "port_closed",
    (instance) => hasRoutes && instance.isReady && isPortUnseen(instance) && !isYetToListen(instance),
    "its agent has not seen the program listen on its port yet, so its routes may not work",
  );
  add(
    "loopback",
    (instance) => instance.record.isLoopbackOnly === true && instance.record.runVersion === runVersion && !holdsRollout(instance),
    `the program ${LOOPBACK}. Make it listen on 0.0.0.0, unless a local proxy serves it`,
  );
  add(
    "loopback_holds_rollout",
    holdsRollout,
    `the new version ${LOOPBACK}, so the rollout has paused. Make it listen on 0.0.0.0, or apply it with minimumHealthCapacity 0 if a local proxy serves it`,
  );
  add(
    "listed_while_failing",
    (instance) => hasRetriesLeft(instance) && isListed(instance),
    "still in discovery, because no other instance is ready and the health check has retries left",
  );
  add(
    "restart_delayed",
    ({ needsRestart }) => needsRestart,
    "health checks fail, but the restart waits until those restarted before are ready. Look for a common cause, such as a database that is down",
  );
  add(
    "cancelled",
    ({ record }) => isHalted(service) && record.runVersion !== runVersion,
    `an earlier version still runs, because the rollout was cancelled. Apply the definition again to finish it, or run mesarch service rollback ${id}`,
  );
  add(
    "volume_too_small",
    ({ app, record }) => needsGrowth(service.volumes.get(record.index), app),
    `a volume has kept its old size, because it could not grow on its host. Make room on that disk, and run mesarch service restart ${id}`,
  );
  return [...notices, ...openPortNotices(service), ...imageNotices(service, running)];
}

/** Without a check, an instance is ready whether or not it listens. */
function isPortUnseen({ app, record, diagnosis }: Instance): boolean {
  const isUnchecked = app.healthChecks.length + app.readinessChecks.length === 0;
  return isUnchecked && app.ports.length > 0 && record.isLoopbackOnly === undefined && !diagnosis?.otherPorts;
}

/** Three services that are updated all the time, without waiting for the previous rollout. */
import { setTimeout as delay } from "node:timers/promises";
import type { ServiceDetails } from "../../../src/frameworks/services/api/native.ts";
import { WITNESS_CPUS } from "../cluster/programs.ts";
import { until } from "../nemesis/comebacks.ts";
import { type FrameworkWorkload, readProcesses, witnessCommand, type WorkloadContext } from "./workload.ts";

interface Service {
  readonly id: string;
  readonly fields: object;
  /** Written out, not computed by the framework's own code. A service without it is scaled, and its instances crash. */
  readonly capacity?: { readonly minReady: number; readonly maxTotal: number };
  /** Whether some of its releases fail their health check. */
  readonly hasBrokenReleases?: boolean;
  instances: number;
  release: string;
}

const BROKEN = "-broken";
const CRASHING = "-crashing";
const HEALTH_CHECK = {
  protocol: "COMMAND",
  command: { value: `test "\${RELEASE%${BROKEN}}" = "$RELEASE"` },
  delaySeconds: 0,
  intervalSeconds: 2,
  timeoutSeconds: 120,
  maxConsecutiveFailures: 0,
};
const DEPLOYMENT_MS = 120_000;
/** Tasks that the framework has no record of are killed after the deployment, and then fall silent. */
const AFTERMATH_MS = 5_000;
/** The services whose tasks end only when they are killed. */
const UPDATED_SERVICES = ["in-place", "surge"];
const POLL_MS = 150;
const POLL_TIMEOUT_MS = 1_000;

export function servicesWorkload({ api, recorder, chance, witnesses }: WorkloadContext): FrameworkWorkload {
  const strategy = (minimumHealthCapacity: number, maximumOverCapacity: number): object => ({
    upgradeStrategy: { minimumHealthCapacity, maximumOverCapacity },
  });
  const services: Service[] = [
    { id: "in-place", instances: 4, release: "0", fields: strategy(0.5, 0), capacity: { minReady: 2, maxTotal: 4 } },
    {
      id: "surge",
      instances: 2,
      release: "0",
      fields: { ...strategy(1, 0.5), healthChecks: [HEALTH_CHECK] },
      capacity: { minReady: 2, maxTotal: 3 },
      hasBrokenReleases: true,
    },
    { id: "scaled", instances: 2, release: `0${CRASHING}`, fields: {} },
  ];
  let releases = 0;

  const apply = async (...changed: readonly Service[]): Promise<void> => {
    const body = changed.map(({ id, instances, release, fields }) => ({
      id,
      instances,
      cmd: witnessCommand(witnesses, [id, "$RELEASE"]),
      cpus: WITNESS_CPUS,
      mem: 32,
      portDefinitions: [],
      minReadySeconds: 1,
      env: { RELEASE: release, ...(release.endsWith(CRASHING) && { BEATS: "40", STATUS: "1" }) },
      // Replacing an unreachable instance would exceed the maximum by design.
      unreachableStrategy: "disabled",
      ...fields,
    }));
    await api.call({ method: "PUT", path: "/mesarch/v1/services?force=true", body });
  };
  const deployed = (): Promise<boolean> =>
    until(async () => {
      await delay(250);
      return ((await api.call({ path: "/v2/deployments" })).body as unknown[]).length === 0;
    }, DEPLOYMENT_MS);

  return {
    async begin() {
      await apply(...services);
      if (!(await deployed())) throw new Error("the services did not start");
      for (const { id: service, capacity } of services) {
        if (capacity !== undefined)
          recorder.record({ actor: "operator/services", kind: "observe", op: "serviceCapacity", value: { service, ...capacity } });
      }
    },
    async act() {
      const service = chance.pick(services);
      if (service.capacity === undefined) service.instances = chance.integer(0, 4);
      else service.release = `${(releases += 1)}${service.hasBrokenReleases === true && chance.happens(0.3) ? BROKEN : ""}`;
      await apply(service);
    },
    creation: (key) => ({ method: "PUT", path: `/mesarch/v1/secrets/${key}`, body: key }),
    keys: async () => (await api.call({ path: "/mesarch/v1/secrets" })).body as string[],
    async finish() {
      for (const service of services) if (/\D/.test(service.release)) service.release = String((releases += 1));
      await apply(...services);
      const open = (await deployed()) ? [] : ["the end of all deployments"];
      recorder.record({ actor: "operator/services", kind: "observe", op: "wishes", value: { of: "services", open } });
      await delay(AFTERMATH_MS);
      for (const { id: service, release, instances } of services) {
        const details = (await api.call({ path: `/mesarch/v1/services/${service}` })).body as ServiceDetails;
        const tasks = details.instances.map(({ taskId }) => taskId);
        recorder.record({ actor: "operator/services", kind: "observe", op: "serviceListed", value: { service, release, instances, tasks } });
      }
      for (const { labels, startedAt, ...process } of readProcesses(witnesses)) {
        const [service = "", release = ""] = labels;
        const value = { ...process, service, release, isBroken: release.endsWith(BROKEN) };
        recorder.record({ t: startedAt, actor: `witness/${process.task}`, kind: "observe", op: "serviceProcess", value });
      }
    },
  };
}

/**
 * Resolves with true as soon as a task that was ready in the previous poll is stopping, or with false after a timeout. The framework
 * delays the kill of such a task. `activeUrl` returns undefined during a takeover.
 */
export function untilTaskStops(activeUrl: () => string | undefined): Promise<boolean> {
  let ready = new Set<string>();
  return until(async () => {
    await delay(POLL_MS);
    const url = activeUrl();
    const instances = url === undefined ? [] : (await Promise.all(UPDATED_SERVICES.map((service) => readInstances(url, service)))).flat();
    const hasStopped = instances.some(({ taskId, stopReason }) => stopReason !== undefined && ready.has(taskId));
    ready = new Set(instances.flatMap(({ taskId, isReady, stopReason }) => (isReady && stopReason === undefined ? [taskId] : [])));
    return hasStopped;
  });
}

/** Returns no instances if the framework does not respond in time. */
async function readInstances(url: string, service: string): Promise<ServiceDetails["instances"]> {
  try {
    const response = await fetch(`${url}/mesarch/v1/services/${service}`, { signal: AbortSignal.timeout(POLL_TIMEOUT_MS) });
    const details = (await response.json()) as ServiceDetails;
    return response.ok ? details.instances : [];
  } catch {
    return [];
  }
}

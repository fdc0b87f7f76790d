/** Releases a service through canaries. It stands in for the ingress's counts: a faulty release answers each request with an error. */
import { MIN_REPORT_INTERVAL_MS, NO_OUTCOMES } from "../../../src/core/model/usage-reports.ts";
import { countRequests } from "../../../src/frameworks/services/features/canary/counting.ts";
import { promote } from "../../../src/frameworks/services/features/canary/review.ts";
import { backendId, liveIngresses } from "../../../src/frameworks/services/features/routes/machine/ingresses.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import type { Instances } from "../built-in/instances.ts";
import type { TaskProcess } from "../built-in/processes.ts";
import { definitionOf } from "../built-in/service-definitions.ts";
import type { BuiltInWorkload } from "../built-in/workload.ts";
import type { SimCluster } from "../cluster.ts";
import { isWithin } from "../monitoring/plan.ts";
import { FORCE, repairAfterRestore, unmetOf } from "../monitoring/shared.ts";
import type { CanariesPlan, CanaryCommand } from "./plan.ts";

const ID = "/canaried";
const FAULTY = "-faulty";
const SECONDS = 12;
/** For each instance, between two reports. */
const REQUESTS = 150;

export class CanariesWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly #cluster: SimCluster;
  readonly #plan: CanariesPlan;
  /** By task id. */
  readonly #totals = new Map<string, { requests: number; errors: number }>();
  /** The releases that have answered requests, and those whose rejection has been recorded. */
  readonly #served = new Set<string>();
  readonly #rejected = new Set<string>();
  #releases: number = 0;

  constructor(framework: Instances<Services>, cluster: SimCluster, plan: CanariesPlan) {
    this.framework = framework;
    this.#cluster = cluster;
    this.#plan = plan;
  }

  begin(): void {
    const { time } = this.#cluster;
    this.framework.newest.request((services) => this.#release(services, 0));
    for (const command of this.#plan.commands) {
      time.after(Math.max(0, command.at - time.now), () => this.framework.newest.request((services) => this.#give(services, command)));
    }
    this.#sendReports();
  }

  /** After the faults, the user promotes a working canary that waits, and replaces a release that has stopped. */
  poll(isHealed: boolean): void {
    this.framework.newest.request(async (services) => {
      const view = services.queries.service(ID);
      const { code, message = "", runVersion } = view?.rollout?.failure ?? {};
      const rejected = code === "canary" && message.includes("requests") ? releaseOf(services, runVersion!) : undefined;
      if (rejected !== undefined && !this.#rejected.has(rejected)) this.framework.observe("canaryRejected", { release: rejected });
      if (rejected !== undefined) this.#rejected.add(rejected);
      if (!isHealed) return;
      await repairAfterRestore(services, this.#cluster, ID);
      const isHalted = view?.deploymentId === undefined && view?.counts.updated !== view?.counts.ready;
      if (view === undefined || view.rollout?.state === "failed" || isHalted) await this.#release(services, 0);
      else if (view.canary !== undefined && view.app.canary!.seconds === undefined) await this.#promote(services);
    });
  }

  unmet(): string[] {
    const { active } = this.framework.newest;
    return active === undefined ? ["an active instance"] : unmetOf(active, this.#cluster, ID);
  }

  report(processes: readonly TaskProcess[]): void {
    for (const { witnessed, environment, startedAt } of processes) {
      if (environment["MARATHON_APP_ID"] !== ID) continue;
      const { RELEASE: release = "", MESARCH_INSTANCE_INDEX: index } = environment;
      this.framework.observe("canaryProcess", { ...witnessed, release, index: Number(index) }, startedAt);
    }
  }

  async #give(services: Services, { name, target }: CanaryCommand): Promise<unknown> {
    const { queries } = services;
    const deploymentId = queries.service(ID)?.deploymentId ?? "";
    if (name === "release" || name === "releaseFaulty") return this.#release(services, target, name === "release" ? "" : FAULTY);
    if (name === "promote") return this.#promote(services);
    if (name === "scale") return services.scale(ID, 1 + (target % 4), FORCE);
    if (name === "halt") return services.endDeployment(deploymentId);
    // Cancelling the first deployment would remove the service.
    if (name === "cancel") return queries.versions(ID).length > 1 && services.cancelDeployment(deploymentId);
    const instances = queries.instances(ID);
    return instances.length > 0 && services.kill([instances[target % instances.length]!.taskId]);
  }

  /** A service without a version that has worked gets no canary, and no faulty release. */
  #release(services: Services, target: number, suffix: string = ""): Promise<unknown> {
    const hasWorked = services.machine.read((state) => (state.services.get(ID)?.record.proven.length ?? 0) > 0);
    const release = `${++this.#releases}${hasWorked ? suffix : ""}`;
    const canary = { instances: target % 5 === 4 ? 2 : 1, ...(target % 3 < 2 && { seconds: SECONDS }) };
    if (hasWorked) this.framework.observe("canaryRelease", { release, ...canary, isFaulty: suffix !== "" });
    const fields = { canary, progressDeadlineSeconds: 40, portDefinitions: [{ port: 0 }], routes: [{ host: "canaried.example" }] };
    const instances = services.queries.definition(ID)?.app.instances ?? this.#plan.instances;
    return services.apply(definitionOf({ id: ID, instances, fields }, release, 0), FORCE);
  }

  async #promote(services: Services): Promise<void> {
    const { canary, runVersion = "" } = services.queries.service(ID) ?? {};
    const release = canary && releaseOf(services, runVersion);
    if (release === undefined || release.endsWith(FAULTY)) return;
    this.framework.observe("canaryPromote", { release });
    await services.machine.command((state) => promote(state, ID, runVersion, {}));
  }

  #sendReports(): void {
    const { time, running } = this.#cluster;
    time.after(MIN_REPORT_INTERVAL_MS, () => this.#sendReports());
    const { active, process } = this.framework.newest;
    if (active === undefined || process?.runs !== true) return;
    const isDatabaseDown = this.#plan.databaseOutages.some((window) => isWithin(window, time.now));
    const isLost = this.#plan.reportLosses.some((window) => isWithin(window, time.now));
    const totals = (active.queries.readyInstances(ID) ?? []).map(({ taskId, runVersion }) => {
      const release = releaseOf(active, runVersion)!;
      const isFailing = isDatabaseDown || release.endsWith(FAULTY);
      const added = running.has(taskId) ? { requests: REQUESTS, errors: isFailing ? REQUESTS : 0 } : { requests: 0, errors: 0 };
      const before = this.#totals.get(taskId) ?? { requests: 0, errors: 0 };
      const [requests, errors] = [before.requests + added.requests, before.errors + added.errors];
      this.#totals.set(taskId, { requests, errors });
      if (added.requests > added.errors && !this.#served.has(release)) this.framework.observe("canaryServed", { release });
      if (added.requests > added.errors) this.#served.add(release);
      return { id: backendId(taskId), requests, errors, unanswered: 0, outcomes: { ...NO_OUTCOMES, attempts: requests, responses: requests } };
    });
    if (isLost) return;
    active.machine.read((state) => {
      for (const ingress of liveIngresses(state)) countRequests(state, { ...ingress, services: [], instances: { epoch: "", totals } });
    });
  }
}

function releaseOf({ queries }: Services, version: string): string | undefined {
  return queries.definition(ID, version)?.app.env["RELEASE"] as string | undefined;
}

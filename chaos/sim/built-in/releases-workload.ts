/**
 * Releases a service with a step of its own, and a group whose step depends on its database.
 *
 * Steps and instances fail, and the user repeats requests (I58).
 */
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { type Definitions, readDefinitions } from "../../../src/frameworks/services/definitions/read-definitions.ts";
import type { Services } from "../../../src/frameworks/services/services.ts";
import type { SimCluster } from "../cluster.ts";
import type { Instances } from "./instances.ts";
import type { ReleaseCommand } from "./plan.ts";
import type { TaskProcess } from "./processes.ts";
import type { BuiltInWorkload } from "./workload.ts";

type Application = keyof typeof MEMBERS;
type Defect = "step" | "instances";

interface Request {
  readonly release: string;
  readonly definitions: Definitions;
  readonly requestId: string;
}

const MEMBERS = { solo: ["/solo"], shop: ["/shop/db", "/shop/migrate", "/shop/web", "/shop/worker"] } as const;
const APPLICATIONS = Object.keys(MEMBERS) as Application[];
const FORCE = { force: true, owner: { principal: "" } };
const COMMON = { cpus: 0.02, mem: 32, portDefinitions: [], minReadySeconds: 1, backoffSeconds: 5, progressDeadlineSeconds: 15 };

export class ReleasesWorkload implements BuiltInWorkload {
  readonly framework: Instances<Services>;
  readonly #cluster: SimCluster;
  readonly #lastRequests = new Map<Application, Request>();
  #serial = 0;
  #databaseVersion = 0;

  constructor(framework: Instances<Services>, cluster: SimCluster) {
    this.framework = framework;
    this.#cluster = cluster;
  }

  begin(): void {
    for (const application of APPLICATIONS) this.framework.newest.request((services) => this.#release(services, application));
  }

  give({ name, target }: ReleaseCommand): void {
    const application = APPLICATIONS[target % 2]!;
    const id = MEMBERS[application].at(-1)!;
    this.framework.newest.request(async (services) => {
      const last = this.#lastRequests.get(application);
      if (name === "releaseDatabase") this.#databaseVersion += 1;
      if (name === "release" || name === "releaseDatabase" || last === undefined) return this.#release(services, application);
      if (name === "releaseBroken") return this.#release(services, application, target % 4 < 2 ? "step" : "instances");
      if (name === "applyAgain") return this.#attempt(services, application, last);
      if (name === "repeatRequest") return this.#repeat(services, last);
      // Only a client's latest request is recognized when it is repeated.
      this.#lastRequests.delete(application);
      if (name === "resize") return services.scale(id, target % 3, FORCE);
      return services.endDeployment(services.queries.service(id)?.deploymentId ?? "");
    });
  }

  /** The user corrects a rollout only after the framework has ended it. */
  poll(isHealed: boolean): void {
    if (!isHealed) return;
    for (const application of APPLICATIONS) {
      this.framework.newest.request(async (services) => {
        const views = MEMBERS[application].map((id) => services.queries.service(id));
        const hasEnded = views.some((view) => view === undefined || view.status === "degraded");
        if (hasEnded) await this.#release(services, application);
      });
    }
  }

  unmet(): string[] {
    const queries = this.framework.newest.active?.queries;
    return APPLICATIONS.flatMap((application) => MEMBERS[application]).flatMap((id) => {
      const { status, rollout, releaseStep } = queries?.service(id) ?? {};
      return status === "running" || status === "suspended" ? [] : [`${id} is ${status}: ${JSON.stringify({ rollout, releaseStep })}`];
    });
  }

  report(processes: readonly TaskProcess[]): void {
    for (const { witnessed, environment, startedAt } of processes) {
      const release = environment["RELEASE"];
      const isStep = witnessed.task.includes(".release-");
      const isOwn = Object.values(MEMBERS).some((ids) => ids.some((id) => id === environment["MARATHON_APP_ID"]));
      if (release !== undefined && (isStep || isOwn)) this.framework.observe("releaseProcess", { ...witnessed, release, isStep }, startedAt);
    }
  }

  #release(services: Services, application: Application, defect?: Defect): Promise<unknown> {
    const serial = ++this.#serial;
    return this.#attempt(services, application, {
      release: String(serial),
      definitions: definitionsOf(application, serial, this.#databaseVersion, defect),
    });
  }

  #attempt(services: Services, application: Application, { release, definitions }: Omit<Request, "requestId">): Promise<unknown> {
    const requestId = String(++this.#serial);
    this.#lastRequests.set(application, { release, definitions, requestId });
    this.framework.observe("releaseAttempt", { release });
    return services.apply(definitions, { ...FORCE, requestId });
  }

  /** A restored cluster may not know the request, which is then a new attempt. */
  #repeat(services: Services, { release, definitions, requestId }: Request): Promise<unknown> {
    const { plan, time } = this.#cluster;
    if (plan.faults.some(({ name, at }) => name === "restoreBackup" && at <= time.now)) this.framework.observe("releaseAttempt", { release });
    return services.apply(definitions, { ...FORCE, requestId });
  }
}

function definitionsOf(application: Application, serial: number, databaseVersion: number, defect: Defect | undefined): Definitions {
  const step = `run ${[200, 2_000, 6_000][serial % 3]} ${defect === "step" ? 1 : 0}`;
  const app = { ...COMMON, env: { RELEASE: String(serial) }, cmd: defect === "instances" ? "run 500 1" : "serve" };
  if (application === "solo")
    return readDefinitions(documentOf({ ...app, id: "solo", instances: 2, releaseStep: step, autoRollback: serial % 4 < 2 }));
  const apps = [
    { ...COMMON, id: "db", cmd: "serve", env: { VERSION: String(databaseVersion) } },
    { ...app, id: "migrate", cmd: step, releaseStep: true, dependencies: ["db"] },
    { ...app, id: "web", dependencies: ["migrate"], autoRollback: true },
    { ...app, id: "worker", dependencies: ["migrate"] },
  ];
  return readDefinitions(documentOf({ id: "shop", apps }));
}

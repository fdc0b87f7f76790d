/** The services that the simulated user runs. */
import { documentOf } from "../../../src/frameworks/common/documents/document.ts";
import { type Definitions, readDefinitions } from "../../../src/frameworks/services/definitions/read-definitions.ts";

export interface SimService {
  readonly id: string;
  readonly instances: number;
  readonly fields: object;
  /** Further fields, which depend on the number of the release. */
  readonly fieldsOf?: (release: number, volumeMb: number) => object;
  /** Written out, not computed by the framework's own code. A service with it is never scaled, killed or removed. */
  readonly capacity?: { readonly minReady: number; readonly maxTotal: number; readonly replacesEarly?: true; readonly startupMs?: number };
  /** The service is not changed during the faults. Only a replaceable one may get early replacements. */
  readonly steady?: "replaceable" | "exclusive";
  readonly hasVolume?: true;
  /** A broken release then fails its health check. Otherwise it exits before it is ready. */
  readonly hasCheck?: true;
}

export const SERVICES: readonly SimService[] = [
  { id: "/in-place", instances: 3, fields: bounded(0.5, 0), capacity: { minReady: 2, maxTotal: 3 } },
  { id: "/surge", instances: 2, fields: bounded(1, 0.5), capacity: { minReady: 2, maxTotal: 3 }, hasCheck: true },
  { id: "/replicas", instances: 2, fields: bounded(0.5, 0), capacity: { minReady: 1, maxTotal: 2 }, hasVolume: true },
  { id: "/db", instances: 2, fields: { startOrder: "SEQUENTIAL", portDefinitions: [{ port: 0 }], routes: [{ publicPort: 5432 }] }, hasVolume: true },
  {
    id: "/web",
    instances: 2,
    fields: {
      dependencies: ["/in-place"],
      constraints: [["hostname", "UNIQUE"]],
      upgradeStrategy: { minimumHealthCapacity: 0.5 },
      portDefinitions: [{ port: 0 }],
      routes: [{ host: "web.example" }],
    },
  },
];

/** The suffix of a release that never becomes ready. */
export const BROKEN = "-broken";

export function definitionOf({ id, instances, fields, fieldsOf, hasVolume, hasCheck }: SimService, release: string, volumeMb: number): Definitions {
  const isBroken = release.endsWith(BROKEN);
  const check = {
    protocol: "COMMAND",
    command: { value: String(!isBroken) },
    delaySeconds: 1,
    intervalSeconds: 6,
    timeoutSeconds: 5,
    gracePeriodSeconds: 0,
  };
  const app = {
    id,
    instances,
    cmd: isBroken && !hasCheck ? "run 500 1" : "serve",
    env: { RELEASE: release },
    cpus: 0.02,
    mem: 32,
    portDefinitions: [],
    minReadySeconds: 1,
    backoffSeconds: 10,
    maxLaunchDelaySeconds: 20,
    ...(hasCheck && { healthChecks: [check] }),
    ...(hasVolume && { container: { volumes: [{ containerPath: "data", persistent: { size: volumeMb } }] } }),
    ...fields,
    ...fieldsOf?.(Number.parseInt(release), volumeMb),
  };
  return readDefinitions(documentOf(app));
}

/** Replacing an unreachable instance would exceed the maximum by design. */
function bounded(minimumHealthCapacity: number, maximumOverCapacity: number): object {
  return { upgradeStrategy: { minimumHealthCapacity, maximumOverCapacity }, unreachableStrategy: "disabled" };
}

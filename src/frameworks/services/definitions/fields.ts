/** The traits of each field of a definition. A field that is missing here does not compile. */
import type { App } from "./app.ts";

interface FieldTraits {
  /** Whether a change replaces the running instances. A field that only the scheduler reads takes effect without that. */
  readonly restarts: boolean;
  /** Some of Marathon's clients reject unknown fields, so `/v2` leaves the others out of responses. */
  readonly inMarathon: boolean;
}

const FIELDS: Readonly<Record<keyof App, FieldTraits>> = {
  id: { restarts: true, inMarathon: true },
  instances: { restarts: false, inMarathon: true },
  cmd: { restarts: true, inMarathon: true },
  args: { restarts: true, inMarathon: true },
  user: { restarts: true, inMarathon: true },
  tty: { restarts: true, inMarathon: true },
  env: { restarts: true, inMarathon: true },
  secrets: { restarts: true, inMarathon: true },
  labels: { restarts: true, inMarathon: true },
  fetch: { restarts: true, inMarathon: true },
  cpus: { restarts: true, inMarathon: true },
  mem: { restarts: true, inMarathon: true },
  disk: { restarts: true, inMarathon: true },
  gpus: { restarts: true, inMarathon: true },
  resourceLimits: { restarts: true, inMarathon: true },
  role: { restarts: true, inMarathon: true },
  acceptedResourceRoles: { restarts: true, inMarathon: true },
  constraints: { restarts: true, inMarathon: true },
  container: { restarts: true, inMarathon: true },
  networks: { restarts: true, inMarathon: true },
  ports: { restarts: true, inMarathon: true },
  healthChecks: { restarts: true, inMarathon: true },
  readinessChecks: { restarts: true, inMarathon: true },
  primaryCheck: { restarts: true, inMarathon: false },
  dependencies: { restarts: false, inMarathon: true },
  awaitOnlyStartOf: { restarts: false, inMarathon: false },
  upgradeStrategy: { restarts: false, inMarathon: true },
  backoffSeconds: { restarts: false, inMarathon: true },
  backoffFactor: { restarts: false, inMarathon: true },
  maxLaunchDelaySeconds: { restarts: false, inMarathon: true },
  killSelection: { restarts: false, inMarathon: true },
  unreachableStrategy: { restarts: false, inMarathon: true },
  taskKillGracePeriodSeconds: { restarts: true, inMarathon: true },
  templates: { restarts: true, inMarathon: false },
  startOrder: { restarts: false, inMarathon: false },
  refillsVolumes: { restarts: false, inMarathon: false },
  durability: { restarts: false, inMarathon: false },
  minReadySeconds: { restarts: false, inMarathon: false },
  spread: { restarts: false, inMarathon: false },
  rebalance: { restarts: false, inMarathon: false },
  hostPathPolicy: { restarts: false, inMarathon: false },
  priority: { restarts: true, inMarathon: false },
  everyHost: { restarts: true, inMarathon: false },
  autoscale: { restarts: false, inMarathon: false },
  routes: { restarts: false, inMarathon: false },
  labelRoutes: { restarts: false, inMarathon: false },
  files: { restarts: true, inMarathon: false },
  aliases: { restarts: false, inMarathon: false },
  aliasGroups: { restarts: false, inMarathon: false },
  links: { restarts: false, inMarathon: false },
  dockerNames: { restarts: true, inMarathon: false },
  raiseOpenFileLimit: { restarts: true, inMarathon: false },
  marathonVariables: { restarts: true, inMarathon: false },
  imageHealthCheck: { restarts: true, inMarathon: false },
  imageVolumes: { restarts: false, inMarathon: false },
  imageDigest: { restarts: true, inMarathon: false },
  stableAddresses: { restarts: true, inMarathon: false },
  listenPorts: { restarts: true, inMarathon: false },
  opensAllPorts: { restarts: false, inMarathon: false },
  loopbackPorts: { restarts: true, inMarathon: false },
  volumesFrom: { restarts: true, inMarathon: false },
  restartPolicy: { restarts: false, inMarathon: false },
  networkGroups: { restarts: false, inMarathon: false },
  allowFrom: { restarts: false, inMarathon: false },
  outbound: { restarts: false, inMarathon: false },
  releaseStep: { restarts: true, inMarathon: false },
  progressDeadlineSeconds: { restarts: false, inMarathon: false },
  autoRollback: { restarts: false, inMarathon: false },
  canary: { restarts: false, inMarathon: false },
  expectsErrors: { restarts: false, inMarathon: false },
};

export const APP_FIELDS: readonly string[] = Object.keys(FIELDS);

/** The names of the fields that lack a trait. */
export function fieldsWithout(trait: keyof FieldTraits): (keyof App)[] {
  return (Object.keys(FIELDS) as (keyof App)[]).filter((name) => !FIELDS[name][trait]);
}

/** Sets each of those fields to undefined when it is spread over a definition. */
export function maskWithout(trait: keyof FieldTraits): Readonly<Record<string, undefined>> {
  return Object.fromEntries(fieldsWithout(trait).map((name) => [name, undefined]));
}

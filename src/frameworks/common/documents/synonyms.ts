/** The names that Compose, Kubernetes and Nomad give to our fields. They are only suggested, never accepted. */

/** By the path of our field. The synonyms are in lower case, without `_` and `-`. */
const SYNONYMS: Readonly<Record<string, readonly string[]>> = {
  id: ["name", "service"],
  instances: ["replicas", "replicacount", "count", "scale"],
  mem: ["memory", "ram", "memlimit", "memorymb"],
  cpus: ["cpu", "cores"],
  "cpus and mem": ["resources", "requests"],
  resourceLimits: ["limits"],
  disk: ["storage"],
  cmd: ["command", "entrypoint", "run", "script"],
  args: ["arguments"],
  env: ["environment", "environmentvariables", "variables", "envvars"],
  user: ["runasuser", "username"],
  portDefinitions: ["port", "expose"],
  routes: ["ingress", "host", "hostname", "domain", "url"],
  healthChecks: ["healthcheck", "health", "livenessprobe"],
  readinessChecks: ["readinessprobe", "readiness"],
  dependencies: ["dependson", "requires", "links"],
  parents: ["dependson", "dependencies", "after"],
  constraints: ["placement", "nodeselector", "affinity"],
  upgradeStrategy: ["strategy", "updateconfig", "update"],
  taskKillGracePeriodSeconds: ["stopgraceperiod", "terminationgraceperiodseconds"],
  fetch: ["artifacts", "artifact"],
  "docker.image": ["image"],
  portMappings: ["ports"],
  containerPort: ["port", "target", "targetport"],
  hostPort: ["published"],
  containerPath: ["mountpath", "target"],
  path: ["url", "endpoint", "httpget"],
  command: ["cmd", "test", "exec"],
  intervalSeconds: ["interval", "periodseconds"],
  timeoutSeconds: ["timeout"],
  delaySeconds: ["delay", "initialdelayseconds"],
  gracePeriodSeconds: ["graceperiod", "startperiod"],
  maxConsecutiveFailures: ["retries", "failurethreshold"],
};

/** Returns the field that `name` stands for, among those of the same object. */
export function synonymOf(name: string, known: ReadonlySet<string>): string | undefined {
  const plain = name.toLowerCase().replaceAll(/[-_]/g, "");
  return Object.keys(SYNONYMS).find((path) => SYNONYMS[path]!.includes(plain) && known.has(path.split(/[. ]/)[0]!));
}

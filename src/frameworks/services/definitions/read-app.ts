/** Reads one of Marathon's app definitions. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { type App, isStateful, isStep, type Limit, roleOf, usesHostNetwork } from "./app.ts";
import { parentOf, readDependencies, readId, ROOT } from "./ids.ts";
import { labelRoutesOf } from "./label-routes.ts";
import { limits } from "./limits.ts";
import { checkAutoscale, readAutoscale } from "./read-autoscale.ts";
import { checkCanary, readCanary } from "./read-canary.ts";
import { readChecks } from "./read-checks.ts";
import { readConstraints } from "../../common/read-constraints.ts";
import { readPriority } from "../../common/read-priority.ts";
import type { Artifact } from "../../common/task-parts.ts";
import { readContainer } from "./read-container.ts";
import { checkDurability, readDurability } from "./read-durability.ts";
import { checkEveryHost, readHostUpgradeStrategy } from "./read-every-host.ts";
import { readFiles } from "./read-files.ts";
import { readImageUse } from "./read-image-use.ts";
import { readIsolation } from "./read-isolation.ts";
import { readNames } from "./read-names.ts";
import { readListenPorts } from "./listen-ports.ts";
import { readLoopbackPorts } from "./read-loopback-ports.ts";
import { readNetworking } from "./read-networking.ts";
import { checkStep, readRelease } from "./read-release.ts";
import { readRoutes } from "./read-routes.ts";
import { checkSharing, readVolumesFrom } from "./read-sharing.ts";
import { readLabels, readSecretName, SECONDS } from "./read-values.ts";
import { readTemplates } from "./templates.ts";

/** Marathon adds these to its responses, which people save and post again. */
export const READ_ONLY: readonly string[] = [
  ...["version", "versionInfo", "deployments", "tasks", "taskStats", "tasksStats", "lastTaskFailure", "readinessCheckResults"],
  ...["tasksStaged", "tasksRunning", "tasksHealthy", "tasksUnhealthy", "owner", "labelRoutes", "imageDigest", "opensAllPorts"],
];
const AMOUNT = { max: 1e12 } as const;
const FRACTION = { max: 1 } as const;

/** @param base the group that a relative id is resolved against. */
export function readApp(field: Field, base: string): App {
  if (field.has("containers")) field.refuse("pods are not supported", "Define each container as a service of its own.");
  const app = field.object((fields) => readFields(fields, base));
  if (JSON.stringify(app).length > limits.definitionBytes) {
    field.refuse(`the definition is larger than ${limits.definitionBytes / 1024} KiB`, "Move large values into files, and list them in fetch.");
  }
  const complete = { ...app, labelRoutes: labelRoutesOf(app, field) };
  checkAutoscale(field, complete);
  return complete;
}

function readFields(fields: Fields, base: string): App {
  if (fields.get("id") === undefined) fields.nonEmpty("name")?.refuse("is unknown, and id is missing", "Did you mean id?");
  const id = readId(fields.require("id"), base);
  if (id === ROOT) fields.require("id").refuse("names no service", "Use an id such as /web.");
  refuseUnsupported(fields);
  const secrets = readSecrets(fields.get("secrets"));
  const { container, networking } = readContainer(fields.nonEmpty("container"), secrets);
  const { networks, ports } = readNetworking(fields, networking);
  const hasVolumes = container?.volumes.some((volume) => "persistent" in volume) ?? false;
  const release = readRelease(fields);
  const everyHost = fields.get("everyHost")?.boolean() || undefined;
  const labels = readLabels(fields.nonEmpty("labels"));
  const app: App = {
    id,
    instances: fields.get("instances")?.integer({ max: limits.instances }) ?? (isStep(release) ? 0 : 1),
    ...readCommand(fields, container?.docker !== undefined),
    user: fields.nonEmpty("user")?.string(255),
    tty: fields.get("tty")?.boolean() ?? false,
    env: readEnvironment(fields.nonEmpty("env"), secrets),
    secrets,
    labels,
    fetch: readArtifacts(fields),
    ...readResources(fields),
    role: fields.nonEmpty("role")?.string(255),
    acceptedResourceRoles: fields
      .nonEmpty("acceptedResourceRoles")
      ?.list(16)
      .map((role) => role.string(255)),
    constraints: readConstraints(fields.get("constraints"), ["UNIQUE", "GROUP_BY", "CLUSTER", "LIKE", "UNLIKE", "MAX_PER", "IS"]),
    container: container ?? (usesHostNetwork({ networks }) ? undefined : { type: "MESOS", volumes: [] }),
    networks,
    ports,
    ...readChecks(fields, ports),
    ...readImageUse(fields),
    ...readIsolation(fields, { networks, container }),
    ...readOwnDependencies(fields, parentOf(id)),
    upgradeStrategy: everyHost
      ? readHostUpgradeStrategy(fields.get("upgradeStrategy"))
      : readUpgradeStrategy(fields.get("upgradeStrategy"), hasVolumes),
    backoffSeconds: fields.get("backoffSeconds")?.number(SECONDS) ?? 1,
    backoffFactor: fields.get("backoffFactor")?.number({ min: 1, max: 1_000 }) ?? 1.15,
    maxLaunchDelaySeconds: fields.get("maxLaunchDelaySeconds")?.number(SECONDS) ?? 300,
    killSelection: fields.nonEmpty("killSelection")?.oneOf(["YOUNGEST_FIRST", "OLDEST_FIRST"]) ?? "YOUNGEST_FIRST",
    unreachableStrategy: readUnreachableStrategy(fields, hasVolumes),
    taskKillGracePeriodSeconds: fields.get("taskKillGracePeriodSeconds")?.number(SECONDS),
    templates: readTemplates(fields.nonEmpty("templates"), container?.docker !== undefined),
    files: readFiles(fields.nonEmpty("files"), container, secrets),
    ...readNames(fields, id),
    stableAddresses: fields.get("stableAddresses")?.boolean() || undefined,
    listenPorts: readListenPorts(fields.get("listenPorts"), { networks, container, ports }),
    loopbackPorts: readLoopbackPorts(fields.nonEmpty("loopbackPorts"), { networks, container }),
    raiseOpenFileLimit: fields.get("raiseOpenFileLimit")?.boolean() || undefined,
    marathonVariables: fields.get("marathonVariables")?.boolean() === false ? false : undefined,
    startOrder: readStartOrder(fields.nonEmpty("startOrder"), hasVolumes),
    refillsVolumes: readRefillsVolumes(fields.get("refillsVolumes"), hasVolumes),
    restartPolicy: fields.nonEmpty("restartPolicy")?.oneOf(["always", "on-failure"]) === "on-failure" ? "on-failure" : undefined,
    durability: readDurability(fields.get("durability")),
    minReadySeconds: fields.get("minReadySeconds")?.number(SECONDS),
    priority: readPriority(fields.nonEmpty("priority")),
    spread: fields.get("spread")?.boolean() === false ? false : undefined,
    rebalance: fields.get("rebalance")?.boolean() === false ? false : undefined,
    hostPathPolicy: fields.nonEmpty("hostPathPolicy")?.oneOf(["auto", "wait", "replace"]),
    expectsErrors: fields.get("expectsErrors")?.boolean() || undefined,
    everyHost,
    autoscale: readAutoscale(fields.get("autoscale")),
    volumesFrom: readVolumesFrom(fields.nonEmpty("volumesFrom"), id),
    routes: readRoutes(fields.get("routes"), { networks, ports }),
    ...release,
    canary: readCanary(fields.get("canary")),
  };
  checkStep(fields, app);
  checkCanary(fields, app);
  if (everyHost) checkEveryHost(fields, app);
  checkRoles(fields, app);
  checkSharing(fields, app);
  checkDurability(fields, app);
  if (hasVolumes && app.killSelection === "OLDEST_FIRST") {
    fields.require("killSelection").warn("has no effect: a service with persistent volumes gives up its highest indexes", "Remove it.");
  }
  return app;
}

function readOwnDependencies(fields: Fields, base: string): Pick<App, "dependencies" | "awaitOnlyStartOf"> {
  const dependencies = readDependencies(fields.get("dependencies"), base);
  const field = fields.nonEmpty("awaitOnlyStartOf");
  const awaitOnlyStartOf = field && readDependencies(field, base);
  const unlisted = awaitOnlyStartOf?.find((id) => !dependencies.includes(id));
  if (unlisted !== undefined) field?.warn(`has no effect for ${unlisted}`, "List it in dependencies too.");
  return { dependencies, awaitOnlyStartOf };
}

function refuseUnsupported(fields: Fields): void {
  fields.ignore(...READ_ONLY);
  if (fields.get("executor")?.string() !== "//cmd") fields.unsupported("executor", "Run the program with cmd or args.");
  fields.unsupported("executorResources", "Remove it: tasks run without an executor process.");
  fields.unsupported("storeUrls", "List the URLs in fetch.");
  for (const name of ["check", "checks"]) fields.unsupported(name, "Use healthChecks or readinessChecks.");
  fields.misplaced(["image", "forcePullImage", "privileged", "parameters", "network"], "container.docker");
  fields.misplaced(["docker", "volumes", "portMappings"], "container");
}

function readCommand(fields: Fields, hasImage: boolean): Pick<App, "cmd" | "args"> {
  const [cmd, args] = [fields.nonEmpty("cmd"), fields.nonEmpty("args")];
  if (cmd && args) args.refuse("cannot be combined with cmd", "Use cmd for a shell command, or args for a program and its arguments.");
  if (!cmd && !args && !hasImage) {
    const problem = "has no effect here, so the service has nothing to run";
    fields.nonEmpty("image")?.refuse(problem, "Move it to container.docker.image.");
    fields.nonEmpty("command")?.refuse(problem, "Use cmd for a shell command, or args for a list.");
    fields.self.refuse("the service has nothing to run", "Add cmd, args or container.docker.image.");
  }
  return { cmd: cmd?.string(limits.definitionBytes), args: args?.list(limits.entries).map((argument) => argument.string(limits.definitionBytes)) };
}

function readSecrets(field: Field | undefined): App["secrets"] {
  const entries = field?.entries(limits.secrets) ?? [];
  return Object.fromEntries(entries.map(([name, secret]) => [name, secret.object((each) => ({ source: each.require("source").string(255) }))]));
}

function readEnvironment(field: Field | undefined, secrets: App["secrets"]): App["env"] {
  const entries = (field?.entries(limits.entries) ?? []).map(([name, value]): [string, App["env"][string]] => {
    if (!/^[^=\0]{1,256}$/.test(name) || !name.isWellFormed())
      value.refuse("is not a valid variable name", 'Use up to 256 characters other than "=".');
    if (value.node.kind !== "object") return [name, value.string(limits.definitionBytes)];
    return [name, value.object((reference) => ({ secret: readSecretName(reference.require("secret"), secrets) }))];
  });
  return Object.fromEntries(entries);
}

function readArtifacts(fields: Fields): Artifact[] {
  const plain = (uri: Field): Artifact => ({
    uri: uri.isEmpty ? uri.refuse("is empty", "Remove it.") : uri.string(),
    extract: true,
    executable: false,
    cache: false,
  });
  const detailed = (each: Fields): Artifact => ({
    uri: each.require("uri").string(),
    extract: each.get("extract")?.boolean() ?? true,
    executable: each.get("executable")?.boolean() ?? false,
    cache: each.get("cache")?.boolean() ?? false,
    destPath: (each.nonEmpty("destPath") ?? each.nonEmpty("outputFile"))?.string(),
  });
  const fetch = (fields.get("fetch")?.list(limits.artifacts) ?? []).map((entry) =>
    entry.node.kind === "object" ? entry.object(detailed) : plain(entry),
  );
  // Marathon's responses repeat the URIs of `fetch` in `uris`.
  const uris = (fields.get("uris")?.list(limits.artifacts) ?? []).map(plain).filter(({ uri }) => !fetch.some((each) => each.uri === uri));
  if (fetch.length + uris.length > limits.artifacts)
    fields.require("uris").refuse(`has more than ${limits.artifacts} entries with fetch`, "Remove some.");
  return [...fetch, ...uris];
}

function readResources(fields: Fields): Pick<App, "cpus" | "mem" | "disk" | "gpus" | "resourceLimits"> {
  const cpus = fields.get("cpus")?.number({ ...AMOUNT, min: 0.001 }) ?? 1;
  const mem = fields.get("mem")?.number(AMOUNT) ?? 128;
  const limit = (field: Field | undefined, min: number): Limit | undefined =>
    field?.string() === "unlimited" ? "unlimited" : field?.number({ ...AMOUNT, min });
  const given = fields.get("resourceLimits")?.object((each) => ({ cpus: limit(each.get("cpus"), cpus), mem: limit(each.get("mem"), mem) }));
  return {
    cpus,
    mem,
    disk: fields.get("disk")?.number(AMOUNT) ?? 0,
    gpus: fields.get("gpus")?.integer({ max: 1_024 }) ?? 0,
    resourceLimits: (given?.cpus ?? given?.mem) === undefined ? undefined : given,
  };
}

function readUpgradeStrategy(field: Field | undefined, hasVolumes: boolean): App["upgradeStrategy"] {
  const given = field?.object((fields) => ({
    minimum: fields.get("minimumHealthCapacity"),
    extra: fields.get("maximumOverCapacity"),
    unavailable: fields.get("maxUnavailable"),
    surge: fields.get("maxSurge"),
  }));
  const maxUnavailable = given?.unavailable?.integer({ max: limits.instances });
  const maxSurge = given?.surge?.integer({ max: limits.instances });
  const maximumOverCapacity = given?.extra?.number(FRACTION) ?? (hasVolumes || maxSurge === 0 ? 0 : 1);
  if (hasVolumes && maximumOverCapacity + (maxSurge ?? 0) > 0) {
    const culprit = maximumOverCapacity > 0 ? given?.extra : given?.surge;
    culprit?.refuse("must be 0 with persistent volumes, because two instances cannot share a volume", "Set it to 0.");
  }
  const minimumHealthCapacity = given?.minimum?.number(FRACTION) ?? 1;
  return {
    minimumHealthCapacity,
    maximumOverCapacity,
    ...(maxUnavailable !== undefined && { maxUnavailable }),
    ...(maxSurge !== undefined && { maxSurge }),
  };
}

function readStartOrder(field: Field | undefined, hasVolumes: boolean): App["startOrder"] {
  if (field?.oneOf(["PARALLEL", "SEQUENTIAL"]) !== "SEQUENTIAL") return undefined;
  return hasVolumes ? "SEQUENTIAL" : field.refuse("needs persistent volumes", "Remove it, or order separate services with dependencies.");
}

function readRefillsVolumes(field: Field | undefined, hasVolumes: boolean): App["refillsVolumes"] {
  if (field?.boolean() !== true) return undefined;
  return hasVolumes || field.refuse("needs persistent volumes", "Remove it.");
}

function readUnreachableStrategy(fields: Fields, hasVolumes: boolean): App["unreachableStrategy"] {
  fields.get("residency")?.object((residency) => {
    residency.ignore("relaunchEscalationTimeoutSeconds");
    residency.nonEmpty("taskLostBehavior")?.oneOf(["WAIT_FOREVER"]);
  });
  const field = fields.get("unreachableStrategy");
  if (field?.node.kind === "scalar") return field.oneOf(["disabled"]);
  if (hasVolumes) {
    field?.warn("has no effect: an instance with persistent volumes waits for its agent", 'Set it to "disabled".');
    return "disabled";
  }
  if (field === undefined) return { inactiveAfterSeconds: 0, expungeAfterSeconds: 0 };
  return field.object((each) => {
    const inactiveAfterSeconds = each.get("inactiveAfterSeconds")?.number(SECONDS) ?? 0;
    const expungeAfterSeconds = each.get("expungeAfterSeconds")?.number({ ...SECONDS, min: inactiveAfterSeconds }) ?? inactiveAfterSeconds;
    const early = each.get("replaceWhenSilent");
    if (early?.boolean() === true && inactiveAfterSeconds > 0)
      early.warn("has no effect while inactiveAfterSeconds is above 0", "Remove one of the two.");
    return { inactiveAfterSeconds, expungeAfterSeconds, ...(early && { replaceWhenSilent: early.boolean() }) };
  });
}

function checkRoles(fields: Fields, app: App): void {
  const role = roleOf(app);
  const source = fields.nonEmpty("role") ?? fields.nonEmpty("acceptedResourceRoles");
  const isValid = (part: string): boolean => /^[^\s\p{Cc}*\\-][^\s\p{Cc}\\]*$/u.test(part) && part !== "." && part !== "..";
  if (role !== "*" && !role.split("/").every(isValid))
    source?.refuse(`${JSON.stringify(role)} is not a valid role`, "Use a name such as web or eng/web.");
  if (role === "*" && isStateful(app))
    source?.refuse("persistent volumes cannot be reserved for the role *", "Name another role, or remove the field.");
  if (isStateful(app) && app.acceptedResourceRoles?.includes("*") === false) {
    fields.require("acceptedResourceRoles").refuse("persistent volumes are made of unreserved resources", 'Add "*", or remove the field.');
  }
  if (app.acceptedResourceRoles?.some((each) => each !== "*" && each !== role)) {
    const message = `a service runs in one role, here ${role}, so it cannot use resources that are reserved for another`;
    fields.require("acceptedResourceRoles").warn(message, `List only "*" and ${JSON.stringify(role)}.`);
  }
}

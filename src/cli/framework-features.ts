/** Finds out whether a framework lacks a feature, and explains that. Each response lists the features of the instance that handled it. */
import type { Capability } from "../frameworks/services/api/capabilities.ts";
import type { ApiClient, ApiReply } from "../sdk/delegation/api-client.ts";
import { FEATURES_HEADER } from "../security/api-connection.ts";
import { type ErrorCode, MesarchError, toMesarchError } from "../util/base/errors.ts";

type Api = Pick<ApiClient, "call">;

interface Row {
  /** The release that brought the feature. */
  readonly since: string;
  /** `%s` stands for the caller's subject, or for the first group of `refused`. */
  readonly message: string;
  readonly remedy?: string;
  readonly code?: ErrorCode;
  /** The path of a field that earlier releases refuse, as their errors and warnings name it. */
  readonly refused?: RegExp;
  /** A field of the request that they refuse without naming it. */
  readonly sent?: RegExp;
  /** The path of a field that they ignore. They advise removing it, but a Compose file does not have it. */
  readonly ignored?: RegExp;
}

const OLD = "the services framework is of an earlier release";
const OLD_NAMED = "the framework services is of an earlier release";
const REAPPLY = "After its upgrade, apply the file again";
/** The path alone would not do, because earlier releases have other values of `tls`. */
export const NO_PASSTHROUGH: RegExp = /\.(httpPort: is not a field of a route|tls: must name the source of the certificate)/;

const CAPABILITIES: Readonly<Record<Capability, Row>> = {
  health: { since: "0.3.0", message: "the framework %s is of an earlier release" },
  events: { since: "0.3.0", code: "not_found", message: `${OLD_NAMED}, which keeps no events`, remedy: "Upgrade it, or see mesarch service status." },
  usage: { since: "0.4.0", code: "not_found", message: `${OLD_NAMED}, which records no usage`, remedy: "Upgrade it, or see mesarch task stats." },
  pastInstances: { since: "0.4.0", message: "instances that were replaced are missing, because the framework services runs an earlier release" },
  notifications: { since: "0.4.0", message: `${OLD}, which has no notifications`, remedy: "Upgrade the hosts that run it." },
  renewal: { since: "0.4.0", message: "the services framework is of a release that cannot renew on request", remedy: "Upgrade it." },
  images: { since: "0.4.0", message: "the services framework is of a release without uploaded images", remedy: "Upgrade it." },
  uploads: {
    since: "0.4.0",
    message: "%s needs an upload, which this release of the services framework does not accept",
    remedy: "Upgrade the cluster, or push the image to a registry and name it in image.",
  },
  backups: { since: "0.4.0", message: `${OLD}, which has no backups; nothing was changed` },
  copies: { since: "0.4.0", message: `${OLD}, which has no copies` },
  durability: {
    since: "0.4.0",
    message: `${OLD}, which would ignore durability; nothing was changed`,
    remedy: "Upgrade all hosts first (see docs/upgrade/README.md), or remove the field.",
  },
  sharedVolumes: { since: "0.4.0", sent: /\bsharedPath["']?\s*:/, message: `${OLD}, in which services cannot share volumes; nothing was changed` },
  networkAccess: {
    since: "0.4.0",
    message: "--service-group and --network-group need a services framework of this release",
    remedy: "Start or upgrade it; see docs/upgrade/README.md.",
  },
  isolation: { since: "0.4.0", ignored: /\]\.(networkGroups|allowFrom|outbound): /, message: `${OLD}, which does not isolate networks. ${REAPPLY}` },
  stableAddresses: {
    since: "0.4.0",
    ignored: /\]\.stableAddresses: /,
    message: `${OLD}, which has no stable addresses. After its upgrade, add x-mesarch: { stableAddresses: true } at the top level of the file`,
  },
  autoscale: { since: "0.4.0", ignored: /\]\.autoscale: /, message: `${OLD}, which has no autoscaling. ${REAPPLY}` },
  restartPolicy: {
    since: "0.4.0",
    ignored: /\]\.restartPolicy: /,
    message: `${OLD}, which also restarts a service that exits with 0. After its upgrade, add x-mesarch: { restartPolicy: on-failure } to such a service`,
  },
  routeFields: {
    since: "0.4.0",
    refused: /routes\[\d+\]\.(allow|basicAuth|redirect|stripPrefix|protocol|sticky): /,
    message: `${OLD}, in which a route cannot have %s; nothing was changed`,
  },
  passthrough: { since: "0.5.0", refused: NO_PASSTHROUGH, message: `${OLD}, in which a route cannot have tls: passthrough; nothing was changed` },
  rewrites: { since: "0.5.0", refused: /\]\.(rewriteResponses): /, message: `${OLD}, in which a route cannot have %s; nothing was changed` },
  loopbackPorts: {
    since: "0.5.0",
    ignored: /\]\.loopbackPorts: /,
    message: `${OLD}, which forwards no ports to localhost for a service on the host's network. ${REAPPLY}`,
  },
  dockerNames: {
    since: "0.5.0",
    ignored: /\]\.(dockerNames|aliasGroups|links): /,
    message: `${OLD}, in which names cross networks and a host name changes with each instance. ${REAPPLY}`,
  },
  openFiles: {
    since: "0.5.0",
    ignored: /\]\.raiseOpenFileLimit: /,
    message: `${OLD}, in which a service without ulimits may open only 1,024 files. ${REAPPLY}`,
  },
  runVolumes: { since: "0.6.0", message: `${OLD}, in which the command does not get the volumes of %s, so what it writes there is lost` },
  hostPaths: {
    since: "0.7.0",
    ignored: /\]\.hostPathPolicy: /,
    message: `${OLD}, in which an instance does not stay with its host paths. ${REAPPLY}`,
  },
  canary: { since: "0.8.0", message: `${OLD}, which has no canary releases; nothing was changed` },
  openRoutes: { since: "0.10.0", refused: /routes\[\d+\]\.(open): /, message: `${OLD}, in which a route cannot have %s; nothing was changed` },
  dataDefaults: { since: "0.10.0", message: `${OLD}, which keeps data in host paths and images only on request` },
  listenPorts: {
    since: "0.10.0",
    ignored: /\]\.listenPorts: /,
    message: `${OLD}, in which every source reaches all ports of a service on the host's network. ${REAPPLY}`,
  },
  duplicateWrites: {
    since: "0.6.0",
    refused: /\]\.(allowDuplicateWrites): /,
    message: `${OLD}, in which a route cannot have %s; nothing was changed`,
  },
};

/** The releases up to 0.4.0 list no features. Each is recognized by an endpoint that it added: any status but 404 shows that it exists. */
const ADDED_ENDPOINTS: Readonly<Record<string, string>> = { "0.3.0": "/mesarch/v1/health", "0.4.0": "/mesarch/v1/network-access" };

/** `reply` is an `ApiReply`, which is also the cause of a call's error. Only a reply without a list can need a further request. */
export async function lacksFeature(api: Api, feature: Capability, reply: unknown): Promise<boolean> {
  const listed = (reply as Partial<ApiReply> | undefined)?.headers?.[FEATURES_HEADER];
  if (listed !== undefined) return !String(listed).split(",").includes(feature);
  const path = ADDED_ENDPOINTS[CAPABILITIES[feature].since];
  return path === undefined || isNotFound(await api.call({ path }).catch(toMesarchError));
}

export function missingFeature(feature: Capability, subject: string = ""): MesarchError {
  const { code = "refused", message, remedy = "Upgrade all hosts first; see docs/upgrade/README.md." } = CAPABILITIES[feature];
  return new MesarchError(code, message.split("%s").join(subject), { remedy });
}

/** Returns the rejection handler for a call to an endpoint of `feature`. "not_found" can also be about a service or a channel. */
export function explainMissing(api: Api, feature: Capability, subject?: string): (error: unknown) => Promise<never> {
  return async (error) => {
    throw isNotFound(error) && (await lacksFeature(api, feature, error.cause)) ? missingFeature(feature, subject) : error;
  };
}

/** Throws if the framework has refused `definitions` for a field that it lacks. */
export async function requireFields(api: Api, error: MesarchError, definitions: string): Promise<void> {
  for (const [feature, { refused, sent }] of Object.entries(CAPABILITIES) as [Capability, Row][]) {
    const match = refused?.exec(error.message) ?? sent?.exec(definitions);
    if (match && (await lacksFeature(api, feature, error.cause))) throw missingFeature(feature, match[1]);
  }
}

/** Returns a replacement for each warning about a field that the framework lacks. A refused route of a new service is only a warning. */
export async function explainWarnings(api: Api, reply: ApiReply, warnings: readonly string[], isCompose: boolean): Promise<Map<string, string>> {
  const explained = new Map<string, string>();
  for (const [feature, { refused, ignored, message }] of Object.entries(CAPABILITIES) as [Capability, Row][]) {
    const found = warnings.filter((warning) => refused?.test(warning) === true || (isCompose && ignored?.test(warning) === true));
    if (found.length === 0 || !(await lacksFeature(api, feature, reply))) continue;
    for (const warning of found)
      explained.set(warning, ignored ? message : `${OLD}. Upgrade all hosts, and apply the file again: ${warning.split(". ", 1)[0]}`);
  }
  return explained;
}

function isNotFound(error: unknown): error is MesarchError {
  return error instanceof MesarchError && error.code === "not_found";
}

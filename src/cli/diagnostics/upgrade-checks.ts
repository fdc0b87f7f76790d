/** While a daemon runs a release before 0.6.0, names the services that the upgrade affects. docs/upgrade/from-0.5.0.md has the same list. */
import { highestRequiredLimit } from "../../core/authorization/run-grant.ts";
import type { HealthReading } from "../../core/model/problems/workloads.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import type { ServiceView } from "../../frameworks/services/views.ts";
import type { ApiClient, Status } from "../../sdk/index.ts";
import type { ClusterFacts } from "./cluster-facts.ts";
import { type Finding, ok, orElse, skipped, someOf, warning } from "./finding.ts";

interface Change {
  readonly affects: (app: App, status: Status) => boolean;
  readonly effect: string;
  readonly remedy: string;
}

const EARLIER_RELEASE = /^0\.[1-5]\./;
const PAGE = "See docs/upgrade/from-0.5.0.md.";
/** The reader has to act on each service, so a finding names more of them than other checks do. */
const MAX_NAMED = 50;

const CHANGES: readonly Change[] = [
  {
    affects: (app, { requiresMemoryLimit }) => requiresMemoryLimit === true && hasLimitAbove(app, highestRequiredLimit(app.mem)),
    effect: "the masters refuse a tenant's launch with such a high memory limit",
    remedy: "Unless the owner may run tasks as root, raise mem or mem_reservation to half of the limit before you upgrade.",
  },
  {
    affects: (app) => app.mem === 0 || hasLimitAbove(app, app.mem),
    effect: "an instance that uses more memory than it requests can be killed when its host runs short",
    remedy: "Compare mesarch service usage ID with mem or mem_reservation, and raise the request if it is lower.",
  },
  {
    affects: ({ loopbackPorts = [] }) => loopbackPorts.length > 0,
    effect: "an instance does not start where one of its ports at localhost leads elsewhere",
    remedy: "Keep those ports free of other projects and programs.",
  },
  {
    affects: ({ container }) => container?.volumes.some((volume) => "fillFrom" in volume) === true,
    effect: "apply sends the edits of a writable local directory even if a container has changed other files there",
    remedy: "If a local program also writes data there, move that data to a named volume.",
  },
  {
    affects: ({ routes = [] }) => routes.some((route) => route.stripPrefix === true && route.rewriteResponses !== false),
    effect: "an HTML page at a route's exact prefix, such as /app, is redirected to /app/",
    remedy: "If a client cannot follow that, set rewriteResponses: false.",
  },
  {
    affects: ({ durability }) => durability?.onHostLoss === "recover",
    effect: "only an instance that an upgraded agent has started keeps its lease through a stall of the disk",
    remedy: "After the upgrade, run mesarch service restart ID when convenient.",
  },
];

/** `health` is undefined if the cluster has no services framework. */
export async function examineUpgrade(
  api: Pick<ApiClient, "call">,
  facts: ClusterFacts | undefined,
  health: HealthReading | undefined,
): Promise<readonly Finding[]> {
  if (facts === undefined || health === undefined) return [];
  if (!runsEarlierRelease(facts)) return [];
  if ("error" in health) return [unread(health.error)];
  const response = await api.call({ path: "/mesarch/v1/services" }).catch((error: Error) => error);
  if (response instanceof Error) return [unread(response.message)];
  const services = response.body as readonly ServiceView[];
  const findings = CHANGES.flatMap((change) => checkChange(change, services, facts.status));
  return orElse(findings, ok("upgrade", "the definitions of your services need no change from 0.5.0 to 0.6.0"));
}

function runsEarlierRelease({ masters, agents }: ClusterFacts): boolean {
  const connected = agents.filter((agent) => agent.connected);
  const versions = [...masters.map(({ version }) => version), ...connected.map(({ record }) => record?.version)];
  return versions.some((version) => EARLIER_RELEASE.test(version ?? ""));
}

function checkChange({ affects, effect, remedy }: Change, services: readonly ServiceView[], status: Status): Finding[] {
  const ids = services.filter(({ app }) => affects(app, status)).map(({ id }) => id);
  if (ids.length === 0) return [];
  return [warning("upgrade", `from 0.6.0 on, ${effect}. This affects ${someOf(ids, MAX_NAMED)}`, `${remedy} ${PAGE}`)];
}

/** The upgrade changes nothing for an infinite limit. */
function hasLimitAbove({ resourceLimits }: App, mebibytes: number): boolean {
  return typeof resourceLimits?.mem === "number" && resourceLimits.mem > mebibytes;
}

function unread(cause: string): Finding {
  return skipped("upgrade", `the services cannot be read: ${cause}`, `Run this command again, or check them yourself. ${PAGE}`);
}

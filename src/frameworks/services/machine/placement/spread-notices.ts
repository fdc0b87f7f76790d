/** Warns of a service whose instances all depend on one host, although another host could run some. */
import { firstObstacle } from "../../../common/placement/rule.ts";
import { agentRules } from "../../../common/placement/rules.ts";
import type { Notice } from "../../views.ts";
import type { Instance } from "../instances/instance-state.ts";
import type { Location } from "../records.ts";
import { currentVersion, isDeploying, type Service, type State } from "../state.ts";
import { addLocation, countSpreads } from "./placement.ts";
import { type InstanceTie, isArriving, type ServiceTie, tieOfInstance, tieOfService } from "./rebalance-rules.ts";
import { hasHome } from "../rules/homes.ts";

/** A view must be cheap, so it compares only this many agents with the constraints. It stops earlier after these estimated microseconds. */
const MAX_AGENTS = 100;
const BUDGET = 200;

const TIES: Readonly<Record<Exclude<ServiceTie, "placement"> | InstanceTie, string>> = {
  volumes: "their volumes are there",
  field: "rebalance is false",
  primary: "the service has a primary",
  hostPath: "they write to a directory of the host",
  ends: "their work would start again",
  capacity: "upgradeStrategy allows no extra instance",
  exclusive: "unreachableStrategy asks to avoid an extra instance",
  release: "an earlier release started them",
  imageVolume: "the data in the image's volume would be lost",
};

export function spreadNotices(state: State, service: Service): Notice[] {
  const tie = tieOfService(service);
  if (tie === "placement" || isDeploying(service) || service.readyCount < 2) return [];
  const instances = [...service.instances.values()].filter((each) => each.record.stopReason === undefined && !isArriving(each));
  const host = instances[0]?.record.launch?.host;
  if (host === undefined || instances.length < 2 || instances.some(({ record }) => record.launch?.host !== host)) return [];
  if (!hasOtherHost(state, service, instances[0]!.record.launch!)) return [];
  const message = `all instances run on ${host}, and would fail together with it. ${outlookOf(service, instances, tie)}`;
  return [{ code: "one_host", message, indexes: service.record.indexes }];
}

function outlookOf(service: Service, instances: readonly Instance[], ofService: keyof typeof TIES | undefined): string {
  const { record, move, moveBackoff } = service;
  const ofInstances = instances.map(tieOfInstance);
  const tie = ofService ?? (ofInstances.includes(undefined) ? undefined : ofInstances[0]);
  if (tie === "volumes") return `They do not move, because ${TIES[tie]}`;
  if (hasHome(service))
    return `They do not move, because ${TIES.hostPath}. To let one go, run mesarch data release ${record.id} ${record.indexes.at(-1)}`;
  if (tie !== undefined) return `They do not move, because ${TIES[tie]}. To replace and spread them, run mesarch service restart ${record.id}`;
  if (move !== undefined) return "One is moving to another host";
  if (moveBackoff !== undefined) return `A move will be tried again. The last one was given up, because ${moveBackoff.cause}`;
  return "One moves when the service is healthy and another host has been in service for a while";
}

function hasOtherHost({ roster, placement, instances }: State, service: Service, location: Location): boolean {
  const { app, runVersion } = currentVersion(service);
  const spreads = countSpreads(service, runVersion, app);
  addLocation(spreads, location, -1);
  const rules = agentRules(placement, app, { spreads: () => spreads, wanted: () => service.record.indexes.length });
  let budget = BUDGET;
  for (const agent of roster.agents().take(MAX_AGENTS)) {
    const { agentId, hostname, state } = agent;
    if (hostname === location.host || state !== "active" || placement.vacatedAgents.has(agentId) || instances.silentHosts.get(agentId) !== undefined)
      continue;
    if (firstObstacle(rules, agent, (cost) => void (budget -= cost)) === undefined) return true;
    if (budget <= 0) break;
  }
  return false;
}

/** Lists the rules that decide whether an agent may get a task of a service. */
import type { AgentReport } from "../../../../sdk/index.ts";
import type { Siblings } from "../../../common/placement/constraint-rule.ts";
import { firstObstacle, type PlacementRule } from "../../../common/placement/rule.ts";
import { agentRules, maintenanceRule, WORKING_RUNTIME_RULE } from "../../../common/placement/rules.ts";
import { type App, isStateful, persistentVolumes, usesHostNetwork } from "../../definitions/app.ts";
import { guestConstraintRule, guestRoomRule, holderRule } from "../volumes/guests/guest-rules.ts";
import type { VolumeRecord } from "../records.ts";
import type { Service, State } from "../state.ts";
import { chooseDisks } from "./disks.ts";
import { isNeededOn } from "./drain-capacity.ts";
import { heldPortRule } from "./held-port-rule.ts";
import { loopbackPortRule } from "./loopback-port-rule.ts";
import { roomRule } from "./room-rule.ts";
import { diskConditionOf } from "../instances/failed-disks.ts";
import { IDLE_COMMAND } from "../../definitions/idle-holder.ts";

export interface Task {
  readonly app: App;
  readonly principal: string;
  /** Without them, the task meets the constraints as if the service had no instances. */
  readonly siblings?: Siblings | undefined;
  /** An instance of a service with `everyHost` stops last, so it also starts during maintenance. So does one on its home. */
  readonly isPinned?: boolean;
  /** A trial does not need the holder of a guest to run, and a copy does not need room for its guests. */
  readonly purpose?: "trial" | "copy";
}

const DRAINED = "it is being drained for maintenance";
const STORE_FULL = "the framework's store is full; remove or scale down services, or see `mesarch data kept` and `mesarch store list`";
const NO_DISK = "it has no free disk of the volume's type and size";

export function rulesOf(state: State, { app, principal, siblings, isPinned, purpose }: Task): PlacementRule[] {
  const isGuest = app.volumesFrom !== undefined;
  return [
    ...(isGuest && purpose !== "trial" ? [holderRule(state, app, principal)] : []),
    ...agentRules(state.placement, { constraints: app.constraints, networks: app.networks, isPinned: isPinned === true || isGuest }, siblings),
    ...(isPinned === true || isGuest ? [] : [availabilityRule(state)]),
    ...(isStateful(app) ? [diskRule(state, app), guestConstraintRule(state, app.id, principal)] : []),
    ...(isStateful(app) && purpose !== "copy" ? [guestRoomRule(state, app, principal)] : []),
    storeRule(state, principal),
    ...(isPinned === true || isGuest || purpose === "copy" ? [] : [roomRule(state, app, principal)]),
    ...(purpose === "copy" ? [] : [heldPortRule(state, { app, principal, isTrial: purpose === "trial" })]),
    ...(purpose === "copy" || app.loopbackPorts === undefined ? [] : [loopbackPortRule(state, app, principal)]),
    ...(isPinned === true || isGuest || purpose !== undefined || !needsRuntime(app) ? [] : [WORKING_RUNTIME_RULE]),
  ];
}

/** A generated holder is a plain command, but it decides the host of its guests. */
function needsRuntime(app: App): boolean {
  const { container, files = [], tty, cmd } = app;
  const hasMounts = files.length > 0 || container?.volumes.some((volume) => !("persistent" in volume)) === true;
  return container?.docker !== undefined || hasMounts || !usesHostNetwork(app) || tty || cmd === IDLE_COMMAND;
}

/** Applies the rules that need no offer. */
export function acceptsAgent(state: State, { app, principal, siblings }: Task, agent: AgentReport): boolean {
  if (state.placement.vacatedAgents.has(agent.agentId)) return false;
  return firstObstacle([...agentRules(state.placement, app, siblings), storeRule(state, principal)], agent) === undefined;
}

/** For an instance whose volume exists. A held port keeps it off the volume's agent, and maintenance if the service can do without it. */
export function volumeRules(state: State, service: Service, volume: VolumeRecord, { app, purpose }: Pick<Task, "app" | "purpose">): PlacementRule[] {
  const availability = availabilityRule(state);
  const obstacle: PlacementRule["obstacle"] = (offer, spend) => {
    const found = availability.obstacle(offer, spend);
    return found && offer.unavailability !== undefined && isNeededOn(service, volume) ? undefined : found;
  };
  // Its resources are reserved, so it makes no claim.
  const available: PlacementRule = { obstacle, claim: () => undefined };
  const { principal } = service.record.owner;
  return [
    available,
    heldPortRule(state, { app, principal, volume, isTrial: purpose === "trial" }),
    ...(purpose === "copy" || app.loopbackPorts === undefined ? [] : [loopbackPortRule(state, app, principal)]),
  ];
}

/** A claim needs to name only the window, because the masters make no room on a draining agent. */
export function availabilityRule(state: State): PlacementRule {
  const window = maintenanceRule(() => state.now, state.settings.maintenanceLeadMs, DRAINED);
  return {
    obstacle: (offer, spend) =>
      state.placement.vacatedAgents.has(offer.agentId?.value ?? "") ? { code: "maintenance", subject: DRAINED } : window.obstacle(offer, spend),
    claim: () => window.claim(),
  };
}

/** A claim cannot choose a PATH or MOUNT disk. */
function diskRule(state: State, app: App): PlacementRule {
  return {
    obstacle(offer) {
      const disks = chooseDisks(app, offer)?.disks;
      if (disks === undefined) return { code: "placement", subject: NO_DISK };
      const condition = diskConditionOf(state, { agentId: offer.agentId?.value ?? "", disks });
      return condition === undefined ? undefined : { code: "placement", subject: `it ${condition}` };
    },
    claim: () => (persistentVolumes(app).every(({ persistent }) => persistent.type === "root") ? {} : undefined),
  };
}

/** No agent is acceptable while the launch could not be stored. */
function storeRule(state: State, principal: string): PlacementRule<unknown> {
  const refusal = (): string | undefined => (state.isStoreFull ? STORE_FULL : state.usage.launchRefusal(principal, state.settings));
  return {
    obstacle() {
      const subject = refusal();
      return subject === undefined ? undefined : { code: "placement", subject };
    },
    claim: () => (refusal() === undefined ? {} : undefined),
  };
}

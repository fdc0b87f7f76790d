/** Explains to people why an agent is not offered to a framework. The command line and the web UI share these texts. */
import type { OfferCause } from "../../../wire/gen/mesarch/v1/operator.ts";

type Cause = Pick<OfferCause, "roles" | "name"> | undefined;

/** By the reason's name in machine formats. */
const offerReasons: Readonly<Record<string, string>> = {
  offered: "it is offered",
  eligible: "nothing prevents an offer: the agent will be offered on this framework's turn",
  unknownAgent: "the agent is not connected",
  agentInactive: "the agent is not connected, or deactivated",
  silent: "its host is silent",
  faulty: "it reports a fault of its host",
  machineDown: "its machine is down for maintenance",
  draining: "the agent is draining",
  drained: "the agent is drained, and has not been activated again",
  overCommitted: "its tasks use more resources than the agent has",
  notSubscribed: "the framework is not subscribed",
  suppressed: "the framework suppressed offers, and has not revived them",
  sated: "the framework has reached its limit of outstanding offers: it must accept or decline some",
  gpus: "the agent has gpus, and the framework lacks the capability GPU_RESOURCES",
  remoteRegion: "the agent is in another region, and the framework lacks the capability REGION_AWARE",
  constraints: "the framework's offer constraints exclude the agent",
  belowMinimum: "the agent has too few free resources",
  claimed: "free resources of the agent are held back for a waiting task",
  filtered: "the framework declined these resources of the agent",
};

export function offerReasonText(reason: string, cause: Cause): string {
  return offerReasons[reason] ?? causeText(reason, cause) ?? reason;
}

/** Returns undefined for a reason that has no cause. */
function causeText(reason: string, cause: Cause): string | undefined {
  const { roles: names = [], name = "" } = cause ?? {};
  const role = names.length === 0 ? "another role" : `role ${names.join(", ")}`;
  const holder = name === "" ? "another framework or role" : `the framework ${JSON.stringify(name)}`;
  if (reason === "offeredToOthers") return `its unused resources are offered to ${holder}, which has not answered yet`;
  if (reason === "quotaLimit") return `the quota limit of ${role} allows no more ${name}`;
  if (reason === "quotaHeadroom") return `the quota guarantee of ${role} holds back its free ${name}`;
  if (reason === "reserved") return `its free resources are reserved for ${role}`;
  return reason === "capability" ? `its free resources need the capability ${name}, which the framework lacks` : undefined;
}

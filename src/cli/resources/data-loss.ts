/** Names the data that is lost if an agent is declared gone. It reads the agent's reservations, so it needs no services framework. */
import { printable } from "../../util/base/printable.ts";
import type { Client } from "../client.ts";
import { agentsMatching } from "../search.ts";
import { agentResources } from "./agent-resources.ts";
import { sizeText, volumeRows } from "./views.ts";

/** Prints nothing for an agent without volumes. */
export async function noteDataLoss({ note, operator }: Client, agentId: string): Promise<void> {
  const agents = (await agentsMatching(operator, agentId, {})).filter(({ id }) => id === agentId);
  const volumes = agents
    .map(agentResources)
    .flatMap(volumeRows)
    .toSorted((a, b) => a.service.localeCompare(b.service));
  if (volumes.length === 0) return;
  note(`warning: these volumes are lost with ${printable(volumes[0]!.hostname)}:`);
  for (const { service, role, id, mebibytes } of volumes) {
    note(printable(`  ${service === "" ? `role ${role}` : `service ${service}`}: volume ${id} (${sizeText(mebibytes)})`));
  }
  if (volumes.every(({ service }) => service === "")) return;
  note("If the host may return, wait for it: its services then continue with their data.");
  note("An instance with a copy on another host waits for mesarch data restore copy, and a lost copy is made again; see mesarch data copies ID.");
  note(
    "The others start empty elsewhere, and get no traffic until their owners run mesarch data accept or mesarch data restore directory, unless they refill themselves.",
  );
}

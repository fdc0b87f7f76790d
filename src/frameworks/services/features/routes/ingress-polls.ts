/** Holds the long polls of ingresses for the routing table. It checks no permissions. */
import { randomBytes } from "node:crypto";
import { Wakeup } from "../../../../util/async/wakeup.ts";
import { type FeedPage, type FeedRequest, POLL_MS } from "../../../routing/feed.ts";
import { type MachineAccess, notifyWatchers, until } from "../../machine-access.ts";
import { feedPage } from "./machine/feed-pages.ts";
import { reportIngress } from "./machine/ingresses.ts";
import { RoutingState } from "./machine/routing-state.ts";
import { adoptTraceKey } from "./machine/tracing.ts";
import type { State } from "../../machine/state.ts";

/** Records the ingress's report, and waits until the table differs from the one that it has, for at most `POLL_MS`. */
export async function pollRoutingTable(machine: MachineAccess, request: FeedRequest, signal: AbortSignal): Promise<FeedPage> {
  const { received } = request;
  if (request.tracesRequests === true) createTraceKey(machine);
  await storeReport(machine, request, signal);
  const differs = (state: State): boolean => received?.feed !== state.settings.idPrefix || received.revision !== state.of(RoutingState).log.revision;
  await until(machine, differs, POLL_MS, signal);
  // A command may move a protected route to another service, and no table may lack it.
  return machine.readBetweenCommands((state) => feedPage(state, received, request.tracesRequests));
}

/** No table waits for the store. If the write fails, the next term creates another key. */
function createTraceKey(machine: MachineAccess): void {
  if (machine.read((state) => state.of(RoutingState).traceKey) !== undefined) return;
  machine.command((state) => adoptTraceKey(state, randomBytes(32).toString("base64"))).catch(() => {});
}

/** For a new ingress, it waits until the next term would know it too. An outage of etcd delays the ingress by at most `POLL_MS`. */
async function storeReport(machine: MachineAccess, request: FeedRequest, signal: AbortSignal): Promise<void> {
  const isNew = machine.read((state) => reportIngress(state, request));
  notifyWatchers(machine);
  if (!isNew) return;
  const stored = new Wakeup(machine.clock);
  const endWait = (): void => stored.notify();
  machine.command(() => {}).then(endWait, endWait);
  await stored.wait(POLL_MS, signal);
}

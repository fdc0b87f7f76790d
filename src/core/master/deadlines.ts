/** What happens when a deadline is due. */
import * as agents from "./agents/sessions.ts";
import * as allocation from "./offers/allocation.ts";
import { sendAgentEvent } from "./outbound/agent-events.ts";
import type { ClusterDeadline, OwnedDeadline } from "./state/deadline-keys.ts";
import * as delivery from "./tasks/delivery.ts";
import * as lifetime from "./frameworks/lifetime.ts";
import * as frameworks from "./frameworks/subscribe.ts";
import * as leadership from "./leadership.ts";
import * as liveness from "./agents/liveness.ts";
import * as maintenance from "./maintenance/review.ts";
import * as offers from "./offers/offers.ts";
import * as feedback from "./operations/feedback.ts";
import * as operations from "./operations/delivery.ts";
import * as prune from "./upkeep/prune.ts";
import * as settled from "./tasks/ended-by-master.ts";
import * as standbys from "./stores/standbys.ts";
import * as storeEncryption from "./stores/encryption.ts";
import * as storeDeletion from "./stores/deletion.ts";
import type { MasterState } from "./state/state.ts";
import type { Tx } from "./step/tx.ts";
import * as updateResends from "./tasks/update-resends.ts";
import * as hostChecks from "./hosts/checks.ts";
import * as hostWatchers from "./hosts/watchers.ts";
import * as oldOffers from "./offers/old-offers.ts";
import * as network from "./network/rounds.ts";
import * as claims from "./claims/upkeep.ts";
import { searchDue } from "./claims/search.ts";
import { holdFreedResources } from "./claims/soft-holds.ts";

/** Deadlines handled in one step; the rest follow in the next, between other inputs. */
const AT_ONCE = 256;

type Handler = (state: MasterState, tx: Tx, id: string) => void;

/** A deadline without a handler does not compile. */
const table: { readonly [K in ClusterDeadline | OwnedDeadline]: Handler } = {
  agent: liveness.silenceDue,
  allocate: (state, tx) => {
    holdFreedResources(state, tx.now);
    allocation.due(state, tx);
  },
  claims: claims.due,
  clock: leadership.clockDue,
  deleteStores: storeDeletion.due,
  encryptStores: storeEncryption.due,
  feedback: feedback.resendDue,
  framework: lifetime.due,
  heartbeat: frameworks.heartbeat,
  agentEvents: sendAgentEvent,
  hostEvents: hostWatchers.due,
  hosts: hostChecks.due,
  launch: delivery.launchOverdue,
  maintenance: maintenance.due,
  maintenanceSweep: maintenance.sweep,
  network: network.due,
  newcomer: frameworks.retryDue,
  offer: offers.due,
  oldOffers: oldOffers.due,
  operations: operations.deliverPending,
  ping: liveness.pingDue,
  preempt: searchDue,
  probe: agents.probeOverdue,
  prune: prune.due,
  resend: updateResends.resendDue,
  standby: standbys.due,
  review: maintenance.timerDue,
  sweep: liveness.sweep,
  told: settled.retireTold,
};

export function due(state: MasterState, tx: Tx): void {
  for (let count = 0; count < AT_ONCE; count++) {
    const key = state.deadlines.takeDue(tx.now);
    if (key === undefined) return;
    const slash = key.indexOf("/");
    const kind = (slash < 0 ? key : key.slice(0, slash)) as keyof typeof table;
    table[kind](state, tx, slash < 0 ? "" : key.slice(slash + 1));
    // What concerns the whole cluster is enough for one step, and so is what is too long for it.
    if (slash < 0 || tx.continuation !== undefined) return;
  }
}

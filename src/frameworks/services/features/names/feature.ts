/** Connects stable addresses to the core. The DNS server needs no hooks, because it reads the core's views. */
import type { Feature } from "../../machine/feature.ts";
import { currentVersion } from "../../machine/state.ts";
import { claimAddress, readdressDisplaced, releaseAddress, stableAddressOf } from "./machine/addresses.ts";
import { expectFollower, followClient, isAwaitingAgents, mayBeInAgentTable, nextFollowerReview } from "./machine/followers.ts";
import { indexMember, isFollowed, mayBeBackend, membersChanged } from "./machine/members.ts";
import { StableState } from "./machine/stable-state.ts";

export const names: Feature = {
  finishLoading(state) {
    for (const instance of state.instances.byTaskId.values()) expectFollower(state, instance);
  },
  handle(state, event) {
    if (event.type === "update") followClient(state, event.status);
  },
  finishStep: nextFollowerReview,

  serviceAdded(state, service) {
    claimAddress(state, service);
    indexMember(state, service.record.id);
  },
  serviceChanged(state, { record }) {
    readdressDisplaced(state);
    membersChanged(state, record.id);
  },
  serviceDeleted(state, service) {
    releaseAddress(state, service);
    indexMember(state, service.record.id);
  },
  ownersChanged: indexMember,
  instancesChanged: membersChanged,

  mayBeBackend,
  beginDrain(state, { serviceId }) {
    const { changes } = state.of(StableState);
    return () => isAwaitingAgents(state, serviceId, changes);
  },
  beginHold(state, hold) {
    const { changes } = state.of(StableState);
    return () => mayBeInAgentTable(state, hold, changes);
  },

  view(state, service) {
    const hasAddress = currentVersion(service).app.stableAddresses === true || isFollowed(state, service.record.id);
    return hasAddress ? { stableAddress: stableAddressOf(service.record) } : {};
  },
};

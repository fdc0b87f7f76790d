/** A framework as the Mesos master API reports it. */
import { compareEpochs } from "../../../util/base/epoch.ts";
import type { FrameworkRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { Response_GetFrameworks_Framework as Framework } from "../../../wire/gen/mesos/v1/master/master.ts";
import type { InverseOffer, Offer } from "../../../wire/gen/mesos/v1/mesos.ts";
import { limits } from "../../model/bounds/limits.ts";
import type { Tables } from "../../registry/tables.ts";
import type { LiveFacts } from "../live-facts.ts";
import { allocated, scalars } from "./resources.ts";
import { timeInfo, wallOf } from "./times.ts";

function inverseOffersOf(live: LiveFacts, id: string): InverseOffer[] {
  const outstanding = Iterator.from(live.inverseOffers.ofFramework(id)).filter(({ isOutstanding }) => isOutstanding);
  return Array.from(outstanding.take(limits.offersShown), ({ message }) => ({ ...message, drainMode: undefined }));
}

/** @param offers built by the caller over several steps, because there may be ten thousand. */
export function frameworkMessage(tables: Tables, id: string, record: FrameworkRecord, live: LiveFacts, offers: Offer[] = []): Framework {
  const { info, standing, registeredMs, unregisteredMs } = record;
  const stream = live.subscriptions.byFramework.get(id);
  const used = [...tables.frameworkIndex(id).usedIn].map(([role, amounts]) => ({ role, resources: scalars(amounts) }));
  const offered = [...live.allocator.talliesOf(id)].map((tally) => ({ role: tally.role, resources: scalars(tally.offered) }));
  const isConnected = stream !== undefined;
  return {
    frameworkInfo: info,
    active: isConnected,
    connected: isConnected,
    // The framework subscribed before the last failover, and has not resubscribed yet.
    recovered: !isConnected && standing?.$case === "subscribed" && compareEpochs(standing.value, live.epoch) < 0,
    registeredTime: timeInfo(registeredMs),
    reregisteredTime: isConnected ? timeInfo(wallOf(live, stream.since)) : undefined,
    unregisteredTime: timeInfo(unregisteredMs),
    offers,
    inverseOffers: isConnected ? inverseOffersOf(live, id) : [],
    allocatedResources: allocated(used),
    offeredResources: allocated(offered),
    offerConstraints: stream?.constraints.given,
  };
}

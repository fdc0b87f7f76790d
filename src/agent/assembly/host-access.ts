/** Delivers the leader's list of the hosts that may reach private ports. The agent's machine has no part in this (19.6). */
import type { MasterDialer } from "../../core/interfaces/master-links.ts";
import type { MasterBatch } from "../../wire/gen/mesarch/v1/agents.ts";
import type { HostAccess } from "../../wire/gen/mesarch/v1/network.ts";
import { compareEpochs, type Epoch, NO_EPOCH } from "../../util/base/epoch.ts";

/** It ignores other clusters and deposed leaders. `clusterId` is empty before the agent has joined. */
export function withHostAccess(dialer: MasterDialer, receive: (access: HostAccess) => void, clusterId: () => string): MasterDialer {
  let newest: { readonly clusterId: string; readonly epoch: Epoch } | undefined;
  const deliver = (batch: MasterBatch): void => {
    for (const { body } of batch.messages) {
      if (body?.$case !== "hostAccess" || !["", batch.clusterId].includes(clusterId())) continue;
      const epoch = batch.epoch ?? NO_EPOCH;
      if (newest?.clusterId === batch.clusterId && compareEpochs(epoch, newest.epoch) < 0) continue;
      newest = { clusterId: batch.clusterId, epoch };
      receive(body.value);
    }
  };
  return {
    ...(dialer.whyNot && { whyNot: dialer.whyNot.bind(dialer) }),
    dial: (address, onBatch, signal) => {
      const onOwnBatch = (batch: MasterBatch): void => {
        deliver(batch);
        onBatch(batch);
      };
      return dialer.dial(address, onOwnBatch, signal);
    },
  };
}

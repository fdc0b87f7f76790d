/**
 * Delivers the leader's list of the hosts that may reach private ports. Each report gets the digest of the last list, so that a new
 * leader need not send it again. The agent's machine has no part in this (19.6).
 */
import type { MasterDialer } from "../../core/interfaces/master-links.ts";
import type { AgentMessage, MasterBatch } from "../../wire/gen/mesarch/v1/agents.ts";
import type { HostAccess } from "../../wire/gen/mesarch/v1/network.ts";
import { compareEpochs, type Epoch, NO_EPOCH } from "../../util/base/epoch.ts";

/** It ignores other clusters and deposed leaders. `clusterId` is empty before the agent has joined. */
export function withHostAccess(dialer: MasterDialer, receive: (access: HostAccess) => void, clusterId: () => string): MasterDialer {
  let newest: { readonly clusterId: string; readonly epoch: Epoch; readonly access: HostAccess } | undefined;
  /** Returns false if the batch refers to a list that a late message of the previous leader has replaced since the report. */
  const deliver = (batch: MasterBatch): boolean => {
    for (const { body } of batch.messages) {
      if (body?.$case !== "hostAccess" || !["", batch.clusterId].includes(clusterId())) continue;
      const epoch = batch.epoch ?? NO_EPOCH;
      if (newest?.clusterId === batch.clusterId && compareEpochs(epoch, newest.epoch) < 0) continue;
      const access = expand(body.value, newest?.access);
      if (access === undefined) return false;
      newest = { clusterId: batch.clusterId, epoch, access };
      receive(access);
    }
    return true;
  };
  const withDigest = (message: AgentMessage): AgentMessage => {
    if (message.body?.$case !== "report") return message;
    return { ...message, body: { $case: "report", value: { ...message.body.value, hostAccessDigest: newest?.access.digest ?? "" } } };
  };
  return {
    ...(dialer.whyNot && { whyNot: dialer.whyNot.bind(dialer) }),
    dial: async (address, onBatch, signal) => {
      const onOwnBatch = (batch: MasterBatch): void => (deliver(batch) ? onBatch(batch) : link.close("the list of the cluster's hosts has changed"));
      const link = await dialer.dial(address, onOwnBatch, signal);
      return { master: link.master, closed: link.closed, close: (reason) => link.close(reason), send: (message) => link.send(withDigest(message)) };
    },
  };
}

/** Restores the sources that the leader has omitted. Returns undefined if `known` does not have them. */
function expand({ omittedLength, ...access }: HostAccess, known: HostAccess | undefined): HostAccess | undefined {
  if (omittedLength === undefined) return access;
  if (known === undefined || known.digest !== access.digest) return undefined;
  return { ...access, sources: known.sources.slice(0, omittedLength) + access.sources };
}

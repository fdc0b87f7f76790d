/** Keeps an agent's revocations up to date over its links to the masters. The agent's machine has no part in this (1.9). */
import type { MasterDialer, MasterLink } from "../core/interfaces/master-links.ts";
import type { RevocationStore } from "../core/interfaces/revocations.ts";
import { lostIn } from "../core/model/access/recalled-revocations.ts";
import type { AgentMessage, MasterBatch } from "../wire/gen/mesarch/v1/agents.ts";

/** Adds the store's version to each greeting, and applies the updates that masters send. `clusterId` is empty before the agent has joined. */
export function withRevocations(dialer: MasterDialer, store: RevocationStore, clusterId: () => string): MasterDialer {
  const applyUpdates = ({ messages }: MasterBatch, link: MasterLink | undefined): void => {
    for (const { body } of messages) {
      if (body?.$case !== "revocations" || !["", body.value.version?.clusterId].includes(clusterId())) continue;
      store.apply(body.value);
      if (store.current.isAhead !== true || body.value.since !== 0 || body.value.version === undefined) continue;
      link?.send({ session: 0, body: { $case: "recalledRevocations", value: lostIn(body.value, store.current) } });
    }
  };
  const withVersion = (message: AgentMessage): AgentMessage => {
    if (message.body?.$case !== "greeting") return message;
    const { version, isAhead } = store.current;
    // Every master responds to an old generation with its whole list, and then receives the missing revocations (1.13).
    const revocations = isAhead === true ? { ...version!, generation: 0 } : version;
    return { ...message, body: { $case: "greeting", value: { ...message.body.value, revocations } } };
  };
  return {
    ...(dialer.whyNot && { whyNot: dialer.whyNot.bind(dialer) }),
    dial: async (address, onBatch, signal) => {
      let opened: MasterLink | undefined;
      const receive = (batch: MasterBatch): void => {
        applyUpdates(batch, opened);
        onBatch(batch);
      };
      const link = (opened = await dialer.dial(address, receive, signal));
      return { ...link, send: (message) => link.send(withVersion(message)) };
    },
  };
}

/** Keeps an agent's revocations up to date over its links to the masters. The agent's machine has no part in this (1.9). */
import type { MasterDialer } from "../core/interfaces/master-links.ts";
import type { RevocationStore } from "../core/interfaces/revocations.ts";
import type { AgentMessage, MasterBatch } from "../wire/gen/mesarch/v1/agents.ts";

/** Adds the store's version to each greeting, and applies the updates that masters send. `clusterId` is empty before the agent has joined. */
export function withRevocations(dialer: MasterDialer, store: RevocationStore, clusterId: () => string): MasterDialer {
  const applyUpdates = ({ messages }: MasterBatch): void => {
    for (const { body } of messages) {
      if (body?.$case === "revocations" && ["", body.value.version?.clusterId].includes(clusterId())) store.apply(body.value);
    }
  };
  const withVersion = (message: AgentMessage): AgentMessage =>
    message.body?.$case === "greeting"
      ? { ...message, body: { $case: "greeting", value: { ...message.body.value, revocations: store.current.version } } }
      : message;
  return {
    ...(dialer.whyNot && { whyNot: dialer.whyNot.bind(dialer) }),
    dial: async (address, onBatch, signal) => {
      const receive = (batch: MasterBatch): void => {
        applyUpdates(batch);
        onBatch(batch);
      };
      const link = await dialer.dial(address, receive, signal);
      return { ...link, send: (message) => link.send(withVersion(message)) };
    },
  };
}

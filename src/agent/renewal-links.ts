/** Reports to each master which CA issued the agent's certificate, and renews it on request. The agent's machine has no part in this (1.10). */
import type { RenewableIdentity } from "../core/interfaces/identities.ts";
import type { MasterDialer, MasterLink } from "../core/interfaces/master-links.ts";
import type { MasterBatch } from "../wire/gen/mesarch/v1/agents.ts";
import type { HeldAuthority } from "../wire/gen/mesarch/v1/credentials.ts";

export function withRenewals(dialer: MasterDialer, identity: RenewableIdentity): MasterDialer {
  return {
    ...(dialer.whyNot && { whyNot: dialer.whyNot.bind(dialer) }),
    dial: async (address, onBatch, signal) => {
      let reported: HeldAuthority | undefined;
      const report = (): void => {
        const held = identity.held();
        if (held === undefined || held === reported) return;
        reported = held;
        link.send({ session: 0, body: { $case: "heldAuthority", value: held } });
      };
      const receive = (batch: MasterBatch): void => {
        const isRequested = batch.messages.some(({ body }) => body?.$case === "renewCertificate");
        if (isRequested && reported !== undefined) void identity.renewOnRequest(reported, address).then(report);
        onBatch(batch);
      };
      const link: MasterLink = await dialer.dial(address, receive, signal);
      report();
      return link;
    },
  };
}

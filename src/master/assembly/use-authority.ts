/** Connects the cluster's CA to a master. The CA is stored in the registry, and the first leader creates it. */
import { callLeader } from "../../api/grpc/leader-call.ts";
import type { ClusterAuthority } from "../../security/cluster-authority.ts";
import type { Master } from "../../master/master.ts";
import { ITSELF } from "../../core/model/access/caller.ts";
import { backgroundClock } from "../../util/async/clock.ts";
import type { OperatorRequest } from "../../wire/gen/mesarch/v1/operator.ts";
import { storeRecalled } from "./store-recalled.ts";

export function useAuthority(authority: ClusterAuthority, master: Master, credentials?: Parameters<typeof callLeader>[2]): void {
  const send = async (call: NonNullable<OperatorRequest["call"]>): Promise<void> => {
    const request = { allowStale: false, call };
    await (master.leading ? master.operators.call(request, ITSELF) : callLeader(master.operators.leaderAddress, request, credentials));
  };
  storeRecalled(master.revocations, backgroundClock, (value) => send({ $case: "recallRevocations", value }));
  authority.attach({
    current: () => master.authorities,
    get isLeading() {
      return master.leading;
    },
    namesakesOf: (principal) => master.namesakesOf(principal),
    mastersWithoutLogins: () => master.mastersWithoutLogins(),
    meta: () => master.meta,
    revocations: () => master.revocations.current,
    recordIssued: (entries) => send({ $case: "recordIssued", value: { entries } }),
    write: async (authorities, before, actor) => {
      await master.operators.call({ allowStale: false, call: { $case: "setAuthorities", value: { authorities, before } } }, { ...ITSELF, actor });
    },
  });
  master.onAuthorities(() => authority.check());
  let wasLeading = false;
  master.views.follow({
    send: ({ leading }) => {
      if (leading && !wasLeading) authority.onElected();
      wasLeading = leading;
    },
  });
}

/** The cluster's authority as a master has it: the registry keeps it, and the first leader begins it. */
import { callLeader } from "../../grpc/leader-call.ts";
import type { ClusterAuthority } from "../../identity/cluster-authority.ts";
import type { Master } from "../../master/master.ts";
import { ITSELF } from "../../model/caller.ts";

export function useAuthority(authority: ClusterAuthority, master: Master, credentials?: Parameters<typeof callLeader>[2]): void {
  authority.attach({
    current: () => master.authorities,
    get isLeading() {
      return master.leading;
    },
    revocations: () => master.revocations.current,
    recordIssued: async (entries) => {
      const request = { allowStale: false, call: { $case: "recordIssued", value: { entries } } } as const;
      await (master.leading ? master.operators.call(request, ITSELF) : callLeader(master.operators.leaderAddress, request, credentials));
    },
    write: async (authorities, before) => {
      await master.operators.call({ allowStale: false, call: { $case: "setAuthorities", value: { authorities, before } } }, ITSELF);
    },
  });
  const look = (): void => authority.look();
  master.onAuthorities(look);
  let led = false;
  master.views.follow({
    send: ({ leading }) => {
      if (leading && !led) look();
      led = leading;
    },
  });
}

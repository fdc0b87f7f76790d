/** The cluster's authority as a master has it: the registry keeps it, and the first leader begins it. */
import type { ClusterAuthority } from "../../identity/cluster-authority.ts";
import type { Master } from "../../master/master.ts";
import { ITSELF } from "../../model/caller.ts";

export function useAuthority(authority: ClusterAuthority, master: Master): void {
  authority.attach({
    current: () => master.authorities,
    get isLeading() {
      return master.leading;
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

/** Records the credential that a user has presented to a trusted framework (6.11). */
import { sameContent } from "../../../../util/base/same-content.ts";
import { readGrant } from "../../../model/access/caller.ts";
import { limits } from "../../../model/bounds/limits.ts";
import type { Change } from "../../../registry/change.ts";
import { type CommandEntry, done, refuse } from "../command.ts";

export const recordOwner: CommandEntry<"recordOwner"> = {
  fromGrpc: (request) => request,
  permissions: { leaderOnly: "only the leader records owners, after it has authenticated them" },
  run(state, tx, { record: given }) {
    const { owners, meta } = state.tables;
    const { principal } = readGrant(given!.grant)!;
    // A password or an external token has no stamp, so only later revocations of its principal apply.
    const record = given!.credentialId === "" ? { ...given!, stamp: meta?.revocations?.stamp ?? 0 } : given!;
    if (sameContent(owners.get(principal), record)) return done("recorded");
    const change: Change = { table: "owners", id: principal, record };
    if (tx.sizeOf(change) > limits.ownerBytes) return refuse("invalid", `the name, roles and users of an owner may take ${limits.ownerBytes} bytes`);
    if (!owners.has(principal) && owners.size >= limits.owners) {
      return refuse("refused", `${limits.owners} principals own services or jobs already: revoke those that have left, with mesarch identity revoke`);
    }
    tx.put(change);
    return done("recorded");
  },
};

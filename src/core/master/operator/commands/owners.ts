/** Records the rights that a user has presented to a trusted framework (6.11). */
import { sameContent } from "../../../../util/base/same-content.ts";
import type { OwnerRecord } from "../../../../wire/gen/mesarch/v1/registry.ts";
import { principalRevocation, withDefault, withHeir, withKept } from "../../../authorization/owner-rights.ts";
import { readGrant } from "../../../model/access/caller.ts";
import { limits } from "../../../model/bounds/limits.ts";
import type { Change } from "../../../registry/change.ts";
import { type CommandEntry, done, refuse } from "../command.ts";

export const recordOwner: CommandEntry<"recordOwner"> = {
  fromGrpc: (request) => request,
  permissions: { leaderOnly: "only the leader records owners, after it has authenticated them" },
  run(state, tx, { record: given, keeps, heir }) {
    const { owners, meta } = state.tables;
    const { grant, hasPassword, credentialId, stamp } = given!;
    const { principal } = readGrant(grant)!;
    // A password or an external token has no stamp, so only later revocations of its principal apply.
    const rights = { grant, hasPassword, stamp: credentialId === "" ? (meta?.revocations?.stamp ?? 0) : stamp };
    const revoked = principalRevocation(rights, meta);
    if (revoked !== undefined) return refuse("refused", `the user has no rights, because ${revoked}`);
    const before = owners.get(principal);
    const withRights = (): OwnerRecord => (keeps === true ? withKept(before, rights, meta) : withDefault(before, rights));
    const record = heir === undefined ? withRights() : withHeir(before, grant, heir);
    if (sameContent(before, record)) return done("recorded");
    const change: Change = { table: "owners", id: principal, record };
    if (tx.sizeOf(change) > limits.ownerBytes) {
      const limit = `the name of an owner, and the different roles and users of its members, may take ${limits.ownerBytes} bytes`;
      return refuse("invalid", `${limit}: use a credential with fewer, or with those of another member`);
    }
    if (!owners.has(principal) && owners.size >= limits.owners) {
      return refuse(
        "refused",
        `${limits.owners} principals own services or jobs already: revoke those that have left, with mesarch identity revoke --principal`,
      );
    }
    tx.put(change);
    return done("recorded");
  },
};

/** Commands about credentials. They need an authenticated caller even while a cluster admits others, because their effect outlasts that time. */
import { sameContent } from "../../../../util/base/same-content.ts";
import { withRecalled } from "../../../model/access/recalled-revocations.ts";
import { wallClock } from "../../state/state.ts";
import { type CommandEntry, done, refuse } from "../command.ts";
import * as credentials from "../credentials.ts";

export const revoke: CommandEntry<"revoke"> = {
  fromGrpc: (request) => request,
  permissions: () => [["revokeCredentials"]],
  needsAuthentication: true,
  run(state, tx, request) {
    const result = credentials.revoke(state, tx, request);
    return "refused" in result ? result : { answer: result };
  },
};

export const recordIssued: CommandEntry<"recordIssued"> = {
  fromGrpc: (request) => request,
  permissions: () => [["joinMasters"]],
  needsAuthentication: true,
  run: (state, tx, request) => ({ answer: credentials.recordIssued(state, tx, request) }),
};

export const recallRevocations: CommandEntry<"recallRevocations"> = {
  fromGrpc: (request) => request,
  permissions: () => [["joinMasters"]],
  needsAuthentication: true,
  run(state, tx, request) {
    const changes = withRecalled(state.tables.meta!, request, Math.floor(wallClock(state, tx.now)));
    if (changes !== undefined) credentials.putMeta(state, tx, changes);
    return done("the revocations are stored");
  },
};

export const setAuthorities: CommandEntry<"setAuthorities"> = {
  fromGrpc: (request) => request,
  // This applies even without authentication, because a certificate authority stays trusted once it is stored.
  permissions: { leaderOnly: "only masters write the authority of the cluster" },
  run(state, tx, { authorities, before }) {
    tx.open();
    // A replacement or a revocation that happened in between must not be undone.
    if (!sameContent(state.tables.meta!.authorities, before)) return refuse("refused", "another master has changed the authority meanwhile");
    credentials.setAuthorities(state, tx, authorities);
    return done("the authority is changed");
  },
};

/** Commands that change the revocations and the list of issued credentials in the row `meta` (1.8). */
import { printable } from "../../../util/base/printable.ts";
import { untiedFrom } from "../../authorization/owner-rights.ts";
import { readGrant } from "../../model/access/caller.ts";
import { holderError } from "../../model/access/holder.ts";
import { NONE_ISSUED, withIssued } from "../../model/access/issued-credentials.ts";
import {
  afterAllTokensRevoked,
  CERTIFICATE_RETENTION_MS,
  dependsOnStamp,
  HOLDER_PREFIX,
  LONGEST_RETENTION_MS,
  NO_REVOCATIONS,
  unexpired,
  withRevocation,
} from "../../model/access/revocations.ts";
import type { RecordIssued, Revocation, Revoke } from "../../../wire/gen/mesarch/v1/credentials.ts";
import type { Authorities, MetaRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { isUsableToken } from "../../views/credentials.ts";
import type { OperatorAnswer, Refusal } from "../../views/queries.ts";
import { type MasterState, wallClock } from "../state/state.ts";
import type { Tx } from "../step/tx.ts";

const MAX_PRINCIPAL_LENGTH = 1_024;

type Planned = { readonly entry: Omit<Revocation, "stamp">; readonly message: string };

export function revoke(state: MasterState, tx: Tx, request: Revoke): OperatorAnswer | Refusal {
  const nowMs = Math.floor(wallClock(state, tx.now));
  const { revocations: before = NO_REVOCATIONS } = state.tables.meta!;
  const planned = plan(request, state.tables.meta!, nowMs);
  if ("refused" in planned) return planned;
  const revocations = withRevocation(before, planned.entry, nowMs);
  if (revocations === undefined) {
    const remedy = "revoke all tokens with mesarch token revoke, which lets every entry expire within 32 days, or replace the authority";
    return { refused: "refused", message: `the list of revocations is full: ${remedy}` };
  }
  if (!dependsOnStamp(planned.entry)) spareOwners(state, tx, planned.entry.id);
  putMeta(state, tx, { revocations });
  return { $case: "done", value: { message: planned.message } };
}

/** The workloads of a team outlast the credential of one member. Only rows of releases up to 0.9.0 name a credential. */
function spareOwners({ tables }: MasterState, tx: Tx, credentialId: string): void {
  for (const id of tables.owners.keys()) {
    const record = untiedFrom(credentialId, tables.owners.get(id)!, tables.meta);
    if (record !== undefined) tx.put({ table: "owners", id, record });
  }
}

export function recordIssued(state: MasterState, tx: Tx, { entries }: RecordIssued): OperatorAnswer {
  const nowMs = wallClock(state, tx.now);
  const { issued: before = NONE_ISSUED, revocations = NO_REVOCATIONS } = state.tables.meta!;
  const [issued, needed] = [withIssued(before, entries, nowMs), unexpired(revocations.entries, nowMs)];
  if (issued !== before || needed !== revocations.entries) putMeta(state, tx, { issued, revocations: { ...revocations, entries: needed } });
  return { $case: "done", value: { message: "recorded" } };
}

export function setAuthorities(state: MasterState, tx: Tx, authorities: Authorities | undefined): void {
  const { authorities: before, revocations, ownerTokenGeneration = before?.tokenGeneration } = state.tables.meta!;
  if (before === undefined || before.tokenGeneration === authorities?.tokenGeneration) return putMeta(state, tx, { authorities });
  const shortened = revocations && afterAllTokensRevoked(revocations, Math.floor(wallClock(state, tx.now)));
  putMeta(state, tx, { authorities, revocations: shortened, ownerTokenGeneration });
}

export function putMeta({ tables }: MasterState, tx: Tx, changes: Partial<MetaRecord>): void {
  // The first write of a leadership changes this row too.
  tx.open();
  const meta = { ...tables.meta!, ...changes };
  tx.put({ table: "meta", id: "", record: meta });
  tx.send({ kind: "authorities", meta });
}

function plan({ target, keepCertificates, force }: Revoke, meta: MetaRecord, nowMs: number): Planned | Refusal {
  if (target === undefined || target.value === "") return { refused: "invalid", message: "the request names no token, identity or principal" };
  if (target.$case === "holder") {
    const message = holderError(target.value);
    if (message !== undefined) return { refused: "invalid", message };
    const entry = { id: HOLDER_PREFIX + target.value, principal: "", keepsCertificates: false, expiresMs: nowMs + LONGEST_RETENTION_MS };
    return { entry, message: `all tokens, certificates and browser sessions that '${target.value}' holds are revoked` };
  }
  if (target.$case === "principal") {
    if (target.value.length > MAX_PRINCIPAL_LENGTH)
      return { refused: "invalid", message: `the principal is longer than ${MAX_PRINCIPAL_LENGTH} characters` };
    const entry = { id: "", principal: target.value, keepsCertificates: false, expiresMs: nowMs + LONGEST_RETENTION_MS };
    return { entry, message: `all tokens and certificates issued to principal '${printable(target.value)}' so far are revoked` };
  }
  const [id, isToken] = [target.value, target.$case === "tokenId"];
  const noun = isToken ? "token" : "identity";
  if (!/^[0-9a-f]{16}$/.test(id)) return { refused: "invalid", message: `an id has 16 hexadecimal digits, as shown by mesarch ${noun} list` };
  const { entries: issued } = meta.issued ?? NONE_ISSUED;
  const listed = issued.find((each) => each.id === id);
  if (listed !== undefined && listed.isToken !== isToken) {
    return { refused: "invalid", message: `${id} is ${isToken ? "an identity: use mesarch identity" : "a token: use mesarch token"} revoke` };
  }
  // An expired token is still known through the identities that were obtained with it.
  if (listed === undefined && !force && !(isToken && issued.some(({ parents }) => parents[0] === id))) {
    return { refused: "notFound", message: `${noun} ${id} is not listed; to revoke it all the same, add --force` };
  }
  const keepsCertificates = isToken && keepCertificates;
  if (listed !== undefined && readGrant(listed.grant)?.principal === "" && !keepsCertificates && !force) {
    return {
      refused: "invalid",
      message: `this would disconnect every agent that joined with token ${id}: add --keep-certificates, or --force to confirm`,
    };
  }
  const tokenExpiresMs = isToken ? (listed?.expiresMs ?? nowMs + LONGEST_RETENTION_MS) : 0;
  const entry = { id, principal: "", keepsCertificates, expiresMs: Math.max(nowMs, tokenExpiresMs) + CERTIFICATE_RETENTION_MS };
  const tokenId = listed?.parents[0];
  if (!isToken && isUsableToken(meta, tokenId, nowMs)) {
    return { entry, message: `identity ${id} is revoked, but its token can still be used to log in: see mesarch token revoke ${tokenId}` };
  }
  return { entry, message: `${noun} ${id} is revoked${isToken && !keepsCertificates ? ", and so are the certificates obtained with it" : ""}` };
}

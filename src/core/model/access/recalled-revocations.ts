/**
 * Brings back the revocations that a restore of etcd has lost (1.13).
 *
 *     the replaced registry ----- snapshot restore ------------------------.
 *                                                                           v
 *     an agent's disk ----- the agent keeps what a restored list lacks -> a master checks the proofs -> meta
 */
import type { RecalledRevocations, Revocation, RevocationList } from "../../../wire/gen/mesarch/v1/credentials.ts";
import type { MetaRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import { afterUpdate, dependsOnStamp, nextStamp, NO_REVOCATIONS, type Revocations, unexpired } from "./revocations.ts";

type Credentials = Pick<MetaRecord, "authorities" | "revocations">;
type Recalled = Pick<RecalledRevocations, "entries" | "tokenGeneration">;

/** Twice the entries of a full list. Only a list that was full both at the backup and afterwards comes near it. */
export const MAX_RECALLED_ENTRIES = 6_000;

function keyOf({ id, principal }: Revocation): string {
  return `${id}/${principal}`;
}

/** Returns the entries that revoke something that `known` does not. */
export function missingFrom(known: readonly Revocation[], entries: readonly Revocation[]): Revocation[] {
  const byKey = new Map(known.map((entry) => [keyOf(entry), entry]));
  return entries.filter((entry) => {
    const other = byKey.get(keyOf(entry));
    if (other === undefined) return true;
    return dependsOnStamp(entry) ? entry.stamp > other.stamp : other.keepsCertificates && !entry.keepsCertificates;
  });
}

/** Returns undefined if the registry has all of them. The entries keep their stamps, so credentials that were issued later stay valid. */
export function withRecalled(meta: Credentials, recalled: Recalled, nowMs: number): Credentials | undefined {
  const { authorities, revocations = NO_REVOCATIONS } = meta;
  const room = Math.max(0, MAX_RECALLED_ENTRIES - revocations.entries.length);
  const missing = missingFrom(revocations.entries, unexpired(recalled.entries, nowMs)).slice(0, room);
  const raisesGeneration = authorities !== undefined && recalled.tokenGeneration > authorities.tokenGeneration;
  if (missing.length === 0 && !raisesGeneration) return undefined;
  const stamp = missing.reduce((latest, entry) => Math.max(latest, entry.stamp), nextStamp(revocations, nowMs));
  const entries = union(revocations.entries, missing).map(({ proof: _proof, ...entry }) => entry);
  return {
    authorities: raisesGeneration ? { ...authorities, tokenGeneration: recalled.tokenGeneration } : authorities,
    revocations: { ...revocations, stamp, entries, recalledAt: stamp },
  };
}

/** A token carries the list's stamp. That rises here, so that a revocation which returns later does not apply to new tokens. */
export function afterRestore(backup: Credentials, replaced: Credentials | undefined, nowMs: number): Credentials {
  const recalled = {
    entries: replaced?.revocations?.entries ?? [],
    tokenGeneration: replaced?.authorities?.tokenGeneration ?? 0,
  };
  const { authorities, revocations } = withRecalled(backup, recalled, nowMs) ?? backup;
  if (authorities === undefined && revocations === undefined) return {};
  const list: RevocationList = revocations ?? NO_REVOCATIONS;
  return { authorities, revocations: { ...list, stamp: nextStamp(list, nowMs) } };
}

/** Like `afterUpdate`, but the agent keeps the revocations that the list of a restored registry lacks. */
export function afterUpdateKeeping(known: Revocations, update: Revocations): Revocations {
  const next = afterUpdate(known, update);
  const [before, after] = [known.version!, next.version!];
  if (next === known || before.clusterId !== after.clusterId) return next;
  if (before.generation === after.generation && known.isAhead !== true) return next;
  const { entries, tokenGeneration, proof } = lostIn(next, known);
  const isAhead = update.since !== 0 || entries.length > 0 || tokenGeneration > 0;
  const version = tokenGeneration > 0 ? { ...after, tokenGeneration, proof } : after;
  return { version, since: 0, entries: union(next.entries, entries), ...(isAhead && { isAhead }) };
}

/** Returns what `known` has beyond the whole list `current`. A master accepts nothing without a proof. */
export function lostIn(current: Revocations, known: Revocations): RecalledRevocations {
  const proven = unexpired(known.entries, current.version!.stamp).filter(({ proof }) => proof !== undefined);
  const { tokenGeneration, proof } = known.version!;
  const isLater = proof !== undefined && tokenGeneration > current.version!.tokenGeneration;
  return { entries: missingFrom(current.entries, proven), tokenGeneration: 0, ...(isLater && { tokenGeneration, proof }) };
}

/** An entry of `stronger` replaces one of `entries` for the same id or principal. */
export function union(entries: readonly Revocation[], stronger: readonly Revocation[]): Revocation[] {
  return [...new Map([...entries, ...stronger].map((entry) => [keyOf(entry), entry])).values()];
}

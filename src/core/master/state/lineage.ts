/**
 * Which batches this registry has seen (9.6). Whoever acts on what a leader says keeps the mark of its newest batch; a
 * registry that lacks the batch of such a mark was set back, and nothing may be concluded from what it holds.
 */
import { assert } from "../../../util/base/assert.ts";
import { type Epoch, epochText } from "../../../util/base/epoch.ts";
import type { BatchMark, Lineage, MetaRecord } from "../../../wire/gen/mesarch/v1/registry.ts";
import type { Change } from "../../registry/change.ts";
import type { Tables } from "../../registry/tables.ts";
import type { MasterState } from "./state.ts";
import type { Tx } from "../step/tx.ts";
import { NEWEST_FORMAT } from "../../registry/formats.ts";

/** A mark of an older leadership than these counts as known. */
const REIGNS = 100;
const KEY_BYTES = 32;

export type UnsealedMark = Omit<BatchMark, "seal">;

/** Names the registry's newest batch. Undefined while that is of a master that keeps no lineage. */
export function newestMark({ meta, head }: Tables): UnsealedMark | undefined {
  const { epoch, n = 0 } = head ?? {};
  const reign = lineageOf(meta)?.reigns.findLast(({ revision }) => revision === epoch?.revision)?.id ?? "";
  return epoch === undefined || reign === "" ? undefined : { epoch, reign, n };
}

/** Why nobody may lead on this registry until an operator has said that it was meant (13.2); empty: nothing known. */
export function whySetBack({ meta }: Tables): string {
  return lineageOf(meta)?.setBack ?? "";
}

/** Returns the first write of a leadership, which also raises an older format (13.1). Returns undefined once it is written. */
export function opening({ tables, epoch, reign, random }: MasterState): Change | undefined {
  const { meta, head } = tables;
  const lineage = lineageOf(meta);
  const before = lineage?.reigns ?? [];
  if (meta === undefined || before.at(-1)?.revision === epoch.revision) return undefined;
  const reigns = [...before];
  // Its own batches can come before this one: a full store is tried with a row that is there (3.5).
  if (head?.epoch?.generation === epoch.generation && head.epoch.revision !== epoch.revision) {
    const { revision } = head.epoch;
    const last = reigns.at(-1);
    // Otherwise masters led since that keep no lineage: where the last one that does ended is not known.
    if (last?.revision === revision) reigns.pop();
    reigns.push({ revision, id: last?.revision === revision ? last.id : "", batches: head.n });
  }
  reigns.push({ revision: epoch.revision, id: reign, batches: 0 });
  const key = meta.lineage?.key ?? Uint8Array.fromHex(random.hex(KEY_BYTES));
  const converted = { ...meta, format: NEWEST_FORMAT };
  return written(converted, { generation: meta.generation, key, reigns: reigns.slice(-REIGNS), setBack: lineage?.setBack ?? "" });
}

export function listsLeadership(change: Change | undefined, { revision }: Epoch): boolean {
  return change?.table === "meta" && change.id === "" && lineageOf(change.record)?.reigns.at(-1)?.revision === revision;
}

/**
 * Whether the registry lacks a batch that somebody has acted on. Of an older generation it may: that is what a restore
 * says. A leader that was deposed lacks what its successor wrote: what follows from it has to pass the fence.
 */
export function lacks({ meta, head }: Tables, mark: BatchMark): boolean {
  const { generation = 0, revision = 0 } = mark.epoch ?? {};
  if (meta === undefined || generation < meta.generation) return false;
  if (generation > meta.generation) return true;
  const present = head?.epoch?.generation === generation ? head : undefined;
  const reigns = lineageOf(meta)?.reigns ?? [];
  if (revision > Math.max(present?.epoch?.revision ?? 0, reigns.at(-1)?.revision ?? 0)) return true;
  if (revision === present?.epoch?.revision && mark.n > present.n) return true;
  const reign = reigns.find((one) => one.revision === revision);
  // Whose lineage never found room in a full store is known by the batches that only tried for it (3.5).
  if (reign === undefined) return revision !== present?.epoch?.revision && reigns.length > 0 && revision > reigns[0]!.revision;
  return (reign.id !== "" && reign.id !== mark.reign) || (reign.batches > 0 && mark.n > reign.batches);
}

/** Written down, so that no other master leads either. */
export function setBack(tx: Tx, tables: Tables, reason: string): void {
  tx.open();
  const { meta } = tables;
  const lineage = lineageOf(meta);
  assert(meta !== undefined && lineage !== undefined, "a leadership opens with its lineage");
  tx.put(written(meta, { ...lineage, setBack: reason }));
}

export function markText({ epoch, reign, n }: UnsealedMark): string {
  return `${epochText(epoch ?? { generation: 0, revision: 0 })}/${reign}/${n}`;
}

function written(meta: MetaRecord, lineage: Lineage): Change {
  return { table: "meta", id: "", record: { ...meta, lineage } };
}

/** What is said of an older generation does not count. */
function lineageOf(meta: MetaRecord | undefined): Lineage | undefined {
  return meta?.lineage?.generation === meta?.generation ? meta?.lineage : undefined;
}

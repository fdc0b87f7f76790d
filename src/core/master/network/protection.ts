/** Decides whether the network is isolated and encrypted, and which agents cannot follow (19.7). */
import type { NetworkClaim, NetworkRecord, NetworkUpdate } from "../../../wire/gen/mesarch/v1/network.ts";
import { isLabelKey, LABEL_KEY_BYTES } from "../../model/network/cluster-network.ts";
import { type Protection, protectionProblem } from "../../model/network/network-protection.ts";
import { networkOf } from "../../registry/tables/subnets.ts";
import type { MasterState } from "../state/state.ts";

const MAX_NAMED = 10;

/** Returns the record with the given choices. An absent choice stays as it was. */
export function withProtection({ leadership, random }: MasterState, record: NetworkRecord, { isIsolated, isEncrypted }: Protection): NetworkRecord {
  const { generation } = leadership;
  const isolation = isIsolated === undefined ? record.isolation : { isOn: isIsolated, generation };
  const encryption = isEncrypted === undefined ? record.encryption : { isOn: isEncrypted, generation };
  // The stored settings never contain `false`, which would turn a protection off after a restore.
  const settings = record.settings && { ...record.settings, isIsolated: isolation?.isOn || undefined, isEncrypted: encryption?.isOn || undefined };
  const labelKey = record.labelKey ?? (isolation?.isOn === true ? random.hex(LABEL_KEY_BYTES) : undefined);
  return { ...record, settings, isolation, encryption, labelKey };
}

/** A choice is undefined if it was never made, was dropped by an older leader, or is "off" in a restored backup. */
function protectionOf({ tables, leadership }: MasterState): Protection {
  const { isolation, encryption } = tables.meta!.network!;
  const [isIsolated, isEncrypted] = [isolation, encryption].map((choice) =>
    choice?.isOn === true || choice?.generation === leadership.generation ? choice.isOn : undefined,
  );
  return { isIsolated, isEncrypted };
}

/** The part of an update that is the same for all agents. */
export function settingsUpdate(state: MasterState): NetworkUpdate {
  const { settings, labelKey } = state.tables.meta!.network!;
  if (settings === undefined) return {};
  const protection = protectionOf(state);
  return { settings: { ...settings, ...protection }, labelKey: protection.isIsolated === true ? labelKey : undefined };
}

/** Returns a new record if the agent has a protection about which the registry has no valid choice. */
export function adoptedFrom(state: MasterState, claim: NetworkClaim): NetworkRecord | undefined {
  if (claim.labelKey === undefined && claim.isEncrypted !== true) return undefined;
  const known = protectionOf(state);
  const isIsolated = (known.isIsolated === undefined && isLabelKey(claim.labelKey)) || undefined;
  const isEncrypted = (known.isEncrypted === undefined && claim.isEncrypted) || undefined;
  if (isIsolated === undefined && isEncrypted === undefined) return undefined;
  const record = state.tables.meta!.network!;
  return withProtection(state, isIsolated ? { ...record, labelKey: claim.labelKey } : record, { isIsolated, isEncrypted });
}

/** Names the members of the network that cannot provide the protection. Returns undefined if all can. */
export function protectionObstacles({ tables }: MasterState, protection: Protection): string | undefined {
  if (protection.isIsolated !== true && protection.isEncrypted !== true) return undefined;
  const obstacles: string[] = [];
  for (const [id, row] of tables.agents.entries()) {
    const network = networkOf(row);
    const problem = network === undefined || network.subnet === 0 ? "" : protectionProblem(protection, network);
    if (problem !== "") obstacles.push(`agent ${row.info?.hostname ?? id}: ${problem}`);
  }
  if (obstacles.length === 0) return undefined;
  const rest = obstacles.length > MAX_NAMED ? `; and ${obstacles.length - MAX_NAMED} more` : "";
  return `${obstacles.slice(0, MAX_NAMED).join("; ")}${rest}`;
}

/** Tokens and identities as tables. */
import type { CredentialList, CredentialView } from "../../sdk/operator/credentials.ts";
import type { EndedCredentials } from "../../sdk/operator/forget-authority.ts";
import { describeRenewals } from "../../core/model/access/renewals.ts";
import { NEW_CERTIFICATE_REMEDY } from "../../util/base/connection-errors.ts";
import { printable } from "../../util/base/printable.ts";
import { type Column, counted, type Kind } from "./render.ts";

const MAX_NAMED = 20;

const time = (ms: number | undefined): string | undefined => (ms === undefined ? undefined : `${new Date(ms).toISOString().slice(0, 16)}Z`);

const HOLDER: Column<CredentialView> = { header: "HOLDER", value: (row) => row.holder };

const common: readonly Column<CredentialView>[] = [
  { header: "ID", value: (row) => row.id },
  { header: "KIND", value: ({ kind, project }) => (project === undefined ? kind : `${kind} of ${project}`) },
  { header: "PRINCIPAL", value: (row) => row.principal },
  { header: "STATE", value: (row) => (row.revoked ? "revoked" : row.ca === "forgotten" ? "invalid" : "valid") },
  { header: "ISSUED", value: (row) => time(row.issuedMs) },
  { header: "EXPIRES", value: (row) => time(row.expiresMs) },
  { header: "ROLES", value: (row) => row.roles.join(","), wide: true },
  { header: "USERS", value: (row) => row.users.join(","), wide: true },
];

export const tokens: Kind<CredentialView> = { name: "Token", columns: [...common, { header: "CREATED BY", value: (row) => row.createdBy }] };

export const identities: Kind<CredentialView> = {
  name: "Identity",
  columns: [
    ...common,
    { header: "TOKEN", value: (row) => row.tokenId },
    { header: "HOST", value: (row) => row.hostname },
    { header: "AGENT", value: (row) => row.agentId, wide: true },
  ],
};

interface Output {
  list(kind: Kind<CredentialView>, rows: readonly CredentialView[]): Promise<void>;
  note(line: string): void;
}

export async function printCredentials(
  output: Output,
  kind: Kind<CredentialView>,
  { credentials, incomplete, renewals }: CredentialList,
): Promise<void> {
  const hasOtherCa = renewals !== undefined || credentials.some(({ ca = "current" }) => ca !== "current");
  const columns = credentials.some(({ holder }) => holder !== undefined) ? kind.columns.toSpliced(3, 0, HOLDER) : kind.columns;
  await output.list({ ...kind, columns: hasOtherCa ? [...columns, { header: "CA", value: (row) => row.ca }] : columns }, credentials);
  if (renewals !== undefined) output.note(describeRenewals(renewals));
  if (incomplete) output.note("the list is full, so some valid credentials are missing; revoke those with mesarch identity revoke --principal NAME");
}

/** Returns the lines that name what `authority forget` has ended. */
export function describeEnded({ identities: holders, tokens: ended, isComplete }: EndedCredentials): string[] {
  const lines: string[] = [];
  if (holders.length > 0) {
    lines.push("these identities had not been renewed, and are now locked out:", ...holders.slice(0, MAX_NAMED).map((each) => `  ${nameOf(each)}`));
    if (holders.length > MAX_NAMED) lines.push(`  and ${holders.length - MAX_NAMED} more: see mesarch identity list`);
    lines.push(NEW_CERTIFICATE_REMEDY);
  }
  const kinds = [...Map.groupBy(ended, ({ kind }) => kind)].map(([kind, { length }]) => counted(length, `${kind} token`));
  lines.push(`every browser session and token from before the replacement has ended${kinds.length === 0 ? "" : `, including ${kinds.join(", ")}`}`);
  if (kinds.length > 0) lines.push("Create new ones with mesarch token create. mesarch token list shows which have ended.");
  if (!isComplete) lines.push("the leader's lists are incomplete, so other identities may be locked out too");
  return lines;
}

function nameOf({ kind, principal, id, hostname, ca }: CredentialView): string {
  const name = hostname === undefined ? `${kind} ${principal} (${id})` : `${kind} on ${hostname}`;
  return printable(ca === "unknown" ? `${name}, unless it was renewed before it disconnected` : name);
}

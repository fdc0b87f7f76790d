/** Tokens and identities as tables. */
import type { CredentialList, CredentialView } from "../../sdk/operator/credentials.ts";
import type { Column, Kind } from "./render.ts";

const time = (ms: number | undefined): string | undefined => (ms === undefined ? undefined : `${new Date(ms).toISOString().slice(0, 16)}Z`);

const common: readonly Column<CredentialView>[] = [
  { header: "ID", value: (row) => row.id },
  { header: "KIND", value: ({ kind, project }) => (project === undefined ? kind : `${kind} of ${project}`) },
  { header: "PRINCIPAL", value: (row) => row.principal },
  { header: "STATE", value: (row) => (row.revoked ? "revoked" : "valid") },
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

export async function printCredentials(output: Output, kind: Kind<CredentialView>, { credentials, incomplete }: CredentialList): Promise<void> {
  await output.list(kind, credentials);
  if (incomplete) output.note("the list is full, so some valid credentials are missing; revoke those with mesarch identity revoke --principal NAME");
}

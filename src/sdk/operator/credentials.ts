/** Lists of tokens and identities, and the options for revoking them. */
import type { CredentialPage, CredentialView, Renewals } from "../../wire/gen/mesarch/v1/credentials.ts";
import type { CallOptions } from "../scheduler/pending-calls.ts";

export type { CredentialView };

export interface CredentialList {
  readonly credentials: CredentialView[];
  /** The masters' list is full, so some valid credentials are missing. Those can still be revoked by principal. */
  readonly incomplete: boolean;
  /** For identities, while an old CA is still trusted: how many of the connected clients depend on it. */
  readonly renewals?: Renewals;
}

export interface RevokeOptions extends CallOptions {
  /** Accept an id that is not listed, or a token that agents have joined with. Default false. */
  readonly force?: boolean;
}

/** @internal */
export async function listCredentials(fetchPage: (after: string | undefined) => Promise<CredentialPage>): Promise<CredentialList> {
  const pages = [await fetchPage(undefined)];
  while (pages.at(-1)!.next !== undefined) pages.push(await fetchPage(pages.at(-1)!.next));
  const { renewals } = pages[0]!;
  return {
    credentials: pages.flatMap(({ credentials }) => credentials),
    incomplete: pages.some(({ incomplete }) => incomplete),
    ...(renewals !== undefined && renewals.connected > 0 && { renewals }),
  };
}

/** Admin commands for the cluster's built-in CA. */
import { Metadata, type ServiceError } from "@grpc/grpc-js";
import { onAbort } from "../../util/async/abort.ts";
import type { Grant } from "../../core/model/access/caller.ts";
import { grantText } from "../../core/model/access/caller.ts";
import { ChangeAuthorityRequest_Change as Change, IdentityServiceClient } from "../../wire/gen/mesarch/v1/identity.ts";
import type { Channels } from "../transport/channels.ts";
import { grpcError } from "../errors.ts";
import { callTimeout } from "../../wire/call-timeout.ts";

/** `replace` creates a new issuing CA. `forget` stops trusting all CAs but the newest. `revokeTokens` invalidates all tokens. */
export type AuthorityChange = "replace" | "forget" | "revokeTokens";

const changes: Readonly<Record<AuthorityChange, Change>> = {
  replace: Change.CHANGE_REPLACE,
  forget: Change.CHANGE_FORGET_EARLIER,
  revokeTokens: Change.CHANGE_REVOKE_TOKENS,
};

export function createToken(
  channels: Channels,
  address: string,
  grant: Grant,
  lifeMs: number,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<string> {
  const client = channels.client(IdentityServiceClient, address);
  return new Promise((resolve, reject) => {
    const call = client.createToken(
      { grant: grantText(grant), lifeMs },
      new Metadata(),
      callTimeout(timeoutMs),
      (error: ServiceError | null, response) => {
        stopListening();
        if (error === null) resolve(response.token);
        else reject(grpcError(error, "creating a token"));
      },
    );
    const stopListening = onAbort(signal, () => call.cancel());
  });
}

export function changeAuthority(channels: Channels, address: string, change: AuthorityChange, timeoutMs: number, force?: true): Promise<void> {
  const client = channels.client(IdentityServiceClient, address);
  return new Promise((resolve, reject) => {
    client.changeAuthority({ change: changes[change], force }, new Metadata(), callTimeout(timeoutMs), (error: ServiceError | null) =>
      error === null ? resolve() : reject(grpcError(error, "changing the authority")),
    );
  });
}

export interface LoginLink {
  readonly url: string;
  /** How long the link can be used, once. 0 if the caller is not authenticated: `url` is then the plain address of the UI. */
  readonly lifeMs: number;
}

export function createLoginLink(channels: Channels, address: string, timeoutMs: number, signal: AbortSignal): Promise<LoginLink> {
  const client = channels.client(IdentityServiceClient, address);
  return new Promise((resolve, reject) => {
    const call = client.createLoginLink({}, new Metadata(), callTimeout(timeoutMs), (error: ServiceError | null, response) => {
      stopListening();
      if (error === null) resolve({ url: response.url, lifeMs: response.lifeMs });
      else reject(grpcError(error, "creating a link to the web UI"));
    });
    const stopListening = onAbort(signal, () => call.cancel());
  });
}

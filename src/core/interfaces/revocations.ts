/** An agent's copy of the cluster's revocations. */
import type { Revocations } from "../model/access/revocations.ts";
import type { RevocationUpdate } from "../../wire/gen/mesarch/v1/credentials.ts";

/** Authenticates texts with a key that only the masters have. */
export interface RevocationSigner {
  sign(text: string): Uint8Array;
  verify(text: string, proof: Uint8Array): boolean;
}

export interface RevocationStore {
  readonly current: Revocations;
  /** Takes effect immediately, and is stored in the background. */
  apply(update: RevocationUpdate): void;
}

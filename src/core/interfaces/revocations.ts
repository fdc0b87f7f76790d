/** An agent's copy of the cluster's revocations. */
import type { Revocations } from "../model/access/revocations.ts";
import type { RevocationUpdate } from "../../wire/gen/mesarch/v1/credentials.ts";

export interface RevocationStore {
  readonly current: Revocations;
  /** Takes effect immediately, and is stored in the background. */
  apply(update: RevocationUpdate): void;
}

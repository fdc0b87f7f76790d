/** Starts a new service with a snapshot of another one (`recover --as`). */
import type { WriteInstruction } from "../../../../core/model/copy-tasks.ts";
import { type Service, type State, updateService } from "../state.ts";
import { copyOf, newestOf } from "./sets.ts";

export function seedOf(state: State, { record: { seed } }: Service): WriteInstruction["seed"] {
  if (seed === undefined) return undefined;
  const writer = state.copies.writers.get(seed.newestOf ?? "");
  const copy = writer && copyOf(writer, seed.newestOf!);
  return { source: seed.source, lineage: seed.lineage, snapshot: (copy && newestOf(copy)) ?? seed.snapshot };
}

/** Call it when the volumes have the data, or the owner has given them up. */
export function forgetSeed(state: State, service: Service): void {
  if (service.record.seed !== undefined) updateService(state, service, { seed: undefined });
}

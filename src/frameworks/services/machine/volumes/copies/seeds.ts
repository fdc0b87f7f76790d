/** Starts a new service with a snapshot of another one (`data restore copy --as`). */
import type { WriteInstruction } from "../../../../../core/model/volumes/copy-tasks.ts";
import { type Service, type State, updateService } from "../../state.ts";
import { tokenOf } from "../volume-resources.ts";
import type { Writer } from "./set-records.ts";
import { copyOf, isDue, newestOf, wakeSet } from "./sets.ts";

/** A seed that has not begun by then no longer holds up the rounds of its source. */
const PIN_MS = 120_000;
const RECHECK_MS = 1_000;

/** Call it for each service that has a seed, when it is created or loaded. */
export function pinSeed(state: State, service: Service): void {
  const source = sourceOf(state, service);
  if (source === undefined) return;
  state.copies.seeded.add(service);
  wakeSet(state, source);
}

/** Whether a new service is fetching a snapshot of this index. Its rounds pause then, because they would delete that snapshot. */
export function isPinned(state: State, writer: Writer): boolean {
  const { seeded, watches } = state.copies;
  for (const service of seeded) if (service.record.seed === undefined || state.services.get(service.record.id) !== service) seeded.delete(service);
  const isPinning = (service: Service): boolean => {
    const volume = service.volumes.get(0);
    if (sourceOf(state, service)?.token !== writer.token || volume?.set?.transfer?.stage === "failed") return false;
    return state.now < service.record.seed!.transfer.startedAt + PIN_MS || watches.get(volume?.token ?? "")?.progress !== undefined;
  };
  return seeded.values().some(isPinning) && !isDue(state, writer, state.now + RECHECK_MS);
}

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

export function sourceOf(state: State, { record: { seed } }: Service): Writer | undefined {
  const { volumeId = "" } = seed?.source ?? {};
  return state.copies.writers.get(tokenOf(volumeId));
}

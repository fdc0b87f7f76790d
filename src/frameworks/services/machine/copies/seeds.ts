/** Starts a new service with a snapshot of another one (`recover --as`). */
import type { WriteInstruction } from "../../../../core/model/copy-tasks.ts";
import type { App } from "../../definitions/app.ts";
import { type Service, type State, updateService } from "../state.ts";
import { copyOf, newestOf } from "./sets.ts";

/** The new service takes nothing from the original, and does not run its release step, which may change the original's database. */
export function seededAppOf(app: App, id: string): App {
  return {
    ...app,
    id,
    instances: 1,
    durability: undefined,
    routes: [],
    labelRoutes: undefined,
    aliases: undefined,
    releaseStep: undefined,
    dependencies: [],
    awaitOnlyStartOf: undefined,
    ports: app.ports.map(({ public: _public, ...port }) => ({ ...port, hostPort: port.hostPort === undefined ? undefined : 0, servicePort: 0 })),
  };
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

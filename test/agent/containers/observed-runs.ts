import type { Containers, RunState } from "../../../src/core/interfaces/containers.ts";
import { WAIT_TIMEOUT_MS } from "../../support/time/timeouts.ts";

type Told<K extends RunState["kind"]> = RunState & { readonly kind: K };

/** Listens to an adapter and lets a test wait for what it tells. */
export class ObservedRuns {
  readonly #told = new Map<string, RunState[]>();
  readonly #waiting = new Set<() => void>();

  constructor(containers: Containers) {
    containers.watch((runId, state) => {
      this.#told.set(runId, [...this.told(runId), state]);
      for (const check of this.#waiting) check();
    });
  }

  /** Everything told about a run, oldest first. */
  told(runId: string): readonly RunState[] {
    return this.#told.get(runId) ?? [];
  }

  /** What was told, without the states that may be skipped. */
  kinds(runId: string): string[] {
    return this.told(runId).map(({ kind }) => kind).filter((kind) => kind !== "absent" && kind !== "starting");
  }

  /** The first state of this kind, or of one of these, that was or will be told. */
  async until<K extends RunState["kind"]>(runId: string, kind: K | readonly K[], matches: (state: Told<K>) => boolean = () => true): Promise<Told<K>> {
    const { promise, resolve, reject } = Promise.withResolvers<Told<K>>();
    const kinds: readonly string[] = [kind].flat();
    const check = (): void => {
      const state = this.told(runId).find((told): told is Told<K> => kinds.includes(told.kind) && matches(told as Told<K>));
      if (state) resolve(state);
    };
    const late = (): void => reject(new Error(`not ${kinds.join(" or ")} in time, but ${JSON.stringify(this.told(runId))}`));
    const deadline = setTimeout(late, WAIT_TIMEOUT_MS);
    this.#waiting.add(check);
    check();
    return promise.finally(() => {
      clearTimeout(deadline);
      this.#waiting.delete(check);
    });
  }
}

/** Waits until `condition` holds, looking again and again. For what nobody tells. */
export async function eventually(condition: () => boolean | Promise<boolean>, what: string): Promise<void> {
  const deadline = performance.now() + WAIT_TIMEOUT_MS;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`not in time: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

/** The images of a simulated host. A guest must have an image, but runs its command like any other task. */
import { Provisioner } from "../../../src/agent/runs/provisioner.ts";
import type { ImageRequest } from "../../../src/core/interfaces/images.ts";
import { delay } from "../../../src/util/async/abort.ts";
import type { Clock } from "../../../src/util/async/clock.ts";

/** Longer than a round, so that every move has to wait. The host has no cache. */
const PULL_MS = 2_000;

export class SimImages extends Provisioner {
  readonly #clock: Clock;
  readonly #onPulled: (reference: string) => void;

  constructor(clock: Clock, onPulled: (reference: string) => void) {
    super({ isolation: new Set() });
    this.#clock = clock;
    this.#onPulled = onPulled;
  }

  override isNeededFor(): boolean {
    return false;
  }

  override async keepImage(_rootId: string, { reference }: ImageRequest, _spec: unknown, signal: AbortSignal): Promise<void> {
    await delay(PULL_MS, signal, this.#clock);
    this.#onPulled(reference);
  }
}

import type { FrameworkInfo } from "../../wire/gen/mesos/v1/mesos.ts";

/** Each may take 256 KiB. */
const MOST = 64;

/**
 * The FrameworkInfo that the launches of one session have brought (8.14). Master and agent put in the same in the same
 * order, so each knows what the other has.
 */
export class RecentFrameworks {
  readonly #infos = new Map<string, FrameworkInfo>();

  get(frameworkId: string): FrameworkInfo | undefined {
    return this.#infos.get(frameworkId);
  }

  put(frameworkId: string, info: FrameworkInfo): void {
    if (!this.#infos.has(frameworkId) && this.#infos.size >= MOST) this.#infos.clear();
    this.#infos.set(frameworkId, info);
  }
}

/** Sandboxes of containers that operators launch. They are stored next to task sandboxes and linked into the parent container's sandbox. */
import type { LaunchedSandboxes, Sandboxes, SandboxPlace } from "../../core/interfaces/sandboxes.ts";
import { removeTree } from "../../util/files/remove-tree.ts";
import { link, unlinkFrom } from "./sandbox-links.ts";

/** The name that Mesos uses. */
const folder = "containers";

export class LaunchedSandboxLinks implements LaunchedSandboxes {
  readonly #sandboxes: Sandboxes;

  constructor(sandboxes: Sandboxes) {
    this.#sandboxes = sandboxes;
  }

  path(runId: string): string {
    return this.#sandboxes.path(runId);
  }

  forgotten(runId: string): Promise<void> {
    return this.#sandboxes.forgotten(runId);
  }

  show(runId: string, place: SandboxPlace): Promise<void> {
    return link(this.path(runId), { ...place, folder });
  }

  async remove(runId: string, place: SandboxPlace | undefined): Promise<void> {
    await removeTree(this.path(runId));
    if (place !== undefined) await unlinkFrom({ ...place, folder }).catch(() => {});
  }
}

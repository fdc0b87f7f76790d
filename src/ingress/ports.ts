/** The ports of the current HAProxy worker. Closing one, and opening it again, needs no reload. */
import { MesarchError } from "../util/base/errors.ts";
import type { Control } from "./haproxy/control.ts";
import { FRONTEND_PREFIX } from "./haproxy/names.ts";

export class WorkerPorts {
  /** The ports for which the worker has a frontend. */
  readonly configured: ReadonlySet<number>;
  readonly open: Set<number>;

  constructor(ports: Iterable<number>) {
    this.configured = new Set(ports);
    this.open = new Set(this.configured);
  }

  /** Connections stay open. A port that another program has taken meanwhile stays closed. After a rejection, the worker must be replaced. */
  async update(control: Pick<Control, "run">, wanted: ReadonlySet<number>, isFree: (port: number) => Promise<boolean>): Promise<void> {
    for (const port of this.open.difference(wanted)) {
      await control.run({ line: `disable frontend ${FRONTEND_PREFIX}${port}` });
      this.open.delete(port);
    }
    for (const port of this.configured.intersection(wanted).difference(this.open)) {
      if (!(await isFree(port))) continue;
      // A stalled HAProxy opens it even after a timeout. The next reload would then take it for the port of another program.
      this.open.add(port);
      await control.run({ line: `enable frontend ${FRONTEND_PREFIX}${port}` }).catch((error: unknown) => {
        if (!(error instanceof MesarchError && error.code === "refused")) throw error;
        // The next turn finds out whether the port was taken just now.
        this.open.delete(port);
      });
    }
  }
}

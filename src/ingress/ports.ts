/** The ports of the current HAProxy worker. Closing one, and opening it again, needs no reload. */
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

  /** Connections stay open. A port that another program has taken meanwhile stays closed. */
  async update(control: Pick<Control, "run">, wanted: ReadonlySet<number>, isFree: (port: number) => Promise<boolean>): Promise<void> {
    for (const port of this.open.difference(wanted)) {
      await control.run({ line: `disable frontend ${FRONTEND_PREFIX}${port}` });
      this.open.delete(port);
    }
    for (const port of this.configured.intersection(wanted).difference(this.open)) {
      if (!(await isFree(port))) continue;
      // The next turn finds out whether the port was taken just now.
      await control.run({ line: `enable frontend ${FRONTEND_PREFIX}${port}` }).then(
        () => this.open.add(port),
        () => {},
      );
    }
  }
}

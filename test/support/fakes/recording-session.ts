/** A `SchedulerSession` without a master: the test supplies the events, and the calls are recorded. */
import { setImmediate as turn } from "node:timers/promises";
import type { SchedulerEvent, SchedulerSession } from "../../../src/sdk/index.ts";
import { EventQueue } from "../../../src/sdk/scheduler/event-queue.ts";

const METHODS = ["accept", "decline", "suppress", "revive", "kill", "acknowledge", "reconcile"] as const;

export class RecordingSession {
  /** The names of the methods that were called. */
  readonly calls: string[] = [];
  readonly events = new EventQueue<SchedulerEvent>({ capacity: Infinity });
  /** Returns the outcome of a call. */
  respond: (method: string) => Promise<void> = async () => {};

  get session(): SchedulerSession {
    const methods = METHODS.map((name) => [name, () => (this.calls.push(name), this.respond(name))]);
    return { ...Object.fromEntries(methods), events: this.events } as SchedulerSession;
  }

  /** Resolves when the reader has done all that needs no timer or I/O. */
  async deliver(...events: readonly SchedulerEvent[]): Promise<void> {
    for (const event of events) this.events.push(event);
    await turn();
  }
}

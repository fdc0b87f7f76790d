/** A framework that launches a task as soon as there is a new leader, for `IsolatedHost.load`. */
import { Prober, type Takeover } from "../kit/prober.ts";

/** Milliseconds from the power cut until the client has found the new leader, its launch is stored, and its task runs. */
export type NewTask = Readonly<Record<"leader" | "accepted" | "running", number>>;

let prober: Prober;
let takeover: Promise<Takeover>;

export async function connect(masters: readonly string[], identity: string): Promise<void> {
  prober = await Prober.start(masters, identity, "nobody");
  takeover = prober.takeover();
}

/** Removes the framework afterwards, because it holds all offers. `cutAt` is a wall-clock time. */
export async function untilRunning(cutAt: number): Promise<NewTask> {
  await using _framework = prober;
  const { subscribedAt, acceptedAt, runningAt } = await takeover;
  const sinceCut = (time: number): number => Math.round(Date.now() - cutAt - (performance.now() - time));
  return { leader: sinceCut(subscribedAt), accepted: sinceCut(acceptedAt), running: sinceCut(runningAt) };
}

/** The part of a framework's host that needs no sockets, so that the simulation runs it too. */
import type { Clock, Term } from "../../sdk/index.ts";
import type { ActiveFramework, Log } from "./framework.ts";

export interface TermOptions<Active> {
  readonly log: Pick<Log, "info" | "error">;
  readonly clock: Clock;
  readonly start: () => Promise<Active>;
  /** Called with the framework when it can serve requests, and without one when it no longer can. */
  readonly setActive: (active?: Active) => void;
}

/** The pause after the framework has failed, so that a failure that repeats does not keep the masters busy. */
export const FAILURE_PAUSE_MS = 1_000;

/** Runs the framework until the term ends. If the framework fails first, the instance gives up the term. */
export async function runTerm<Active extends Pick<ActiveFramework, "done">>(term: Term, options: TermOptions<Active>): Promise<void> {
  const { log, clock, start, setActive } = options;
  try {
    const active = await start();
    log.info("this instance is active", { term: term.number });
    setActive(term.signal.aborted ? undefined : active);
    term.signal.addEventListener("abort", () => setActive(), { once: true });
    await active.done;
  } catch (error) {
    if (!term.signal.aborted) log.error("the framework has failed; this instance gives up its term and loads the stored state again", { error });
  }
  setActive();
  const hasFailed = !term.signal.aborted;
  await term.session.close();
  log.info("this instance is no longer active", { term: term.number });
  if (hasFailed) await new Promise<void>((resolve) => clock.after(FAILURE_PAUSE_MS, resolve));
}

/** Exports each span once its end is stored, and deletes its record when the collector has it. No deployment waits for either. */
import { abortable, delay, withDeadline } from "../../../../util/async/abort.ts";
import type { SpanExport } from "../../../common/framework.ts";
import { type MachineAccess, notifyWatchers, until } from "../../machine-access.ts";
import type { State } from "../../machine/state.ts";
import { deleteExported, markExported, Spans } from "./machine/spans.ts";

/** The exporter's queue is short. */
const BATCH_SIZE = 200;
const PAUSE_MS = 200;
/** The span of a request ends with its response, a little after its copy is stored. */
const RESPONSE_MS = 1_000;
const MAX_WAIT_MS = 600_000;

/** Resolves when the term has ended. */
export async function exportSpans(machine: MachineAccess, output: SpanExport, signal: AbortSignal): Promise<void> {
  const exportEnded = async (): Promise<void> => {
    const spans = await machine.command((state) => state.of(Spans).ended.splice(0, BATCH_SIZE));
    for (const span of spans) output.record(span);
    machine.read((state) => markExported(state, spans));
    notifyWatchers(machine);
  };
  const deleteReceived = async (): Promise<void> => {
    const count = machine.read((state) => state.of(Spans).exported.length);
    await delay(RESPONSE_MS, signal, machine.clock);
    using deadline = withDeadline(signal, MAX_WAIT_MS, machine.clock);
    await abortable(output.received(), deadline.signal).catch(() => {});
    await machine.command((state) => deleteExported(state, count));
  };
  await Promise.all([drain(machine, "ended", exportEnded, signal), drain(machine, "exported", deleteReceived, signal)]);
}

async function drain(machine: MachineAccess, queue: "ended" | "exported", run: () => Promise<void>, signal: AbortSignal): Promise<void> {
  const hasSpans = (state: State): boolean => state.of(Spans)[queue].length > 0;
  while (!signal.aborted) {
    await until(machine, hasSpans, MAX_WAIT_MS, signal);
    // A command fails only if the term has ended, or too many writes are pending. It is then repeated by this term or the next.
    if (machine.read(hasSpans)) await run().catch(() => {});
    await delay(PAUSE_MS, signal, machine.clock).catch(() => {});
  }
}

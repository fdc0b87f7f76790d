/** Causes and repairs the operator's own fault. Only `mesarch drill run` imports this file, and the commands go into no report or request. */
import { abortable, delay } from "../../util/async/abort.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { formatDuration } from "../../util/base/units.ts";
import type { Io } from "../io.ts";
import { type CustomFault, FaultNotCaused } from "./custom-round.ts";
import { openOutputFile, runShellCommand } from "./shell-command.ts";

export interface FaultCommands {
  readonly fault: string;
  /** Undefined if the fault ends by itself, as a reboot does. */
  readonly repair: string | undefined;
  /** The time between the end of the first command and the start of the second. */
  readonly holdMs: number;
  /** For each command. */
  readonly timeoutMs: number;
}

/** Once the first command has started, the repair runs in every case: a command that fails may have caused a part of the fault. */
export function faultByCommands({ fault, repair, holdMs, timeoutMs }: FaultCommands, io: Io): CustomFault["causeAndRepair"] {
  return async (note, signal, onRepair) => {
    await using output = await openOutputFile();
    const shell = { io, output, timeoutMs };

    async function cause(): Promise<void> {
      note("running the --fault command");
      const failure = await runShellCommand(fault, shell, signal);
      if (failure !== undefined) throw new FaultNotCaused(`the --fault command ${failure}`);
      note(`measuring for ${formatDuration(holdMs)}`);
      await delay(holdMs, signal);
    }

    async function undo(): Promise<void> {
      if (repair === undefined) return;
      onRepair?.();
      note("running the --repair command, which Ctrl-C does not stop");
      const failure = await runShellCommand(repair, shell);
      if (failure === undefined) return;
      // An interrupted drill prints no report.
      note(`the --repair command ${failure}: repair the fault by hand`);
      throw new MesarchError("conflict", `the --repair command ${failure}`);
    }

    signal.throwIfAborted();
    await cause().finally(undo);
  };
}

export function faultByHand(io: Io): CustomFault["causeAndRepair"] {
  return async (note, signal, onRepair) => {
    note("measuring. Cause the fault now, and press Enter after you have repaired it");
    try {
      await abortable(untilEnter(io), signal);
      onRepair?.();
    } catch (error) {
      note("if you have caused the fault, repair it now");
      throw error;
    }
  };
}

async function untilEnter({ stdin }: Io): Promise<void> {
  for await (const chunk of stdin.read()) if (chunk.includes(0x0a)) return;
  throw new FaultNotCaused("standard input ended before Enter was pressed; in a script, use --fault and --repair");
}

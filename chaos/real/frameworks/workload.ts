/** The interface and the witnesses that the workloads of the built-in frameworks share. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { ApiCall, ApiClient } from "../../../src/sdk/index.ts";
import type { WitnessedProcess } from "../../history/framework-events.ts";
import type { Recorder } from "../../history/recorder.ts";
import type { Chance } from "../../sim/world/chance.ts";
import { readWitnesses } from "../actors/witness-reader.ts";
import { witnessScript } from "../cluster/programs.ts";
import { monotonicMs, uptimeOffsetMs } from "../monotonic.ts";

export interface WorkloadContext {
  readonly api: ApiClient;
  readonly recorder: Recorder;
  readonly chance: Chance;
  /** The directory for `witnessCommand`. */
  readonly witnesses: string;
  /** How long faults will be injected. */
  readonly timeMs: number;
}

export interface FrameworkWorkload {
  /** Resolves when everything is defined and running. */
  begin(): Promise<void>;
  /** Makes one change, as a user would. It may fail while a fault lasts. */
  act?(): Promise<void>;
  /** A request that creates something with this name, and starts no task. */
  creation(key: string): ApiCall & { readonly method: string };
  /** The names of everything that such requests have created. */
  keys(): Promise<string[]>;
  /** Waits until the healed framework is at rest, and records the evidence. */
  finish(): Promise<void>;
}

export interface Witnessed extends WitnessedProcess {
  readonly startedAt: number;
  readonly labels: readonly string[];
}

/** A witness beats five times a second, but a loaded machine can delay it. */
const SILENCE_MS = 3_000;

/** A shell command that runs a witness. The labels may contain variables, and no commas. */
export function witnessCommand(directory: string, labels: readonly string[]): string {
  return `export WITNESSES="${directory}/${labels.join(",")}" && mkdir -p "$WITNESSES" && exec bash "${witnessScript}"`;
}

export function readProcesses(directory: string): Witnessed[] {
  const [offsetMs, now] = [uptimeOffsetMs(), monotonicMs()];
  return (existsSync(directory) ? readdirSync(directory) : []).flatMap((name) => {
    const events = readWitnesses(join(directory, name), offsetMs);
    const byStart = Map.groupBy(events, ({ value }) => ("nonce" in value ? value.nonce : ""));
    return [...byStart.values()].flatMap((own): Witnessed[] => {
      const [first, last] = [own[0]!, own.at(-1)!];
      if (first.op !== "witnessStart") return [];
      const signalledAt = own.find(({ op }) => op === "witnessSignal")?.t;
      const hasExited = last.op === "witnessExit";
      const endedAt = hasExited || last.t < now - SILENCE_MS ? last.t : undefined;
      const status = hasExited && signalledAt === undefined ? last.value.status : undefined;
      return [{ task: first.value.task, labels: name.split(","), startedAt: first.t, endedAt, status, signalledAt }];
    });
  });
}

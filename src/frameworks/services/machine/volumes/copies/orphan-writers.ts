/** Stops or gives up the instances that may write to a set, although a restore of etcd has lost their records (21.7). */
import { forgetInstance } from "../../instances/instances.ts";
import { saveOrphan, stopOrphan } from "../../instances/orphans.ts";
import type { Service, State } from "../../state.ts";
import type { Writer } from "./set-records.ts";
import { launchedAt, orphansOn, rivalsOf } from "./sets.ts";

type HostTest = (place: { readonly agentId: string }) => boolean;

export function stopOrphansOn(state: State, writer: Writer): void {
  for (const orphan of orphansOn(state, writer)) if (orphan.record.isStopping !== true) stopOrphan(state, orphan);
}

/** Gives up the instances of this data on the hosts that an operator has declared off. */
export function declareOff(state: State, service: Service, writer: Writer, isOff: HostTest): void {
  for (const instance of launchedAt(service, writer.index)) if (isOff(instance.record.launch!)) forgetInstance(state, instance);
  giveUpOrphans(state, writer, isOff);
}

export function giveUpOrphans(state: State, writer: Writer, isOff: HostTest): void {
  for (const orphan of [...orphansOn(state, writer), ...rivalsOf(state, writer)]) {
    if (!isOff(orphan.record.launch)) continue;
    saveOrphan(state, orphan, { isOff: true });
    if (orphan.record.isStopping !== true) stopOrphan(state, orphan);
  }
}

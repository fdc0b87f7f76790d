/** After a restore of etcd, an instance may write without having a record. No other instance starts on its data until it has ended (21.7). */
import { forgetInstance } from "../../instances/instances.ts";
import type { DescribedOrphan } from "../../instances/orphan-state.ts";
import { ownedOrphans } from "../../instances/orphan-traffic.ts";
import { saveOrphan, stopOrphan } from "../../instances/orphans.ts";
import type { Service, State } from "../../state.ts";
import type { Writer } from "./set-records.ts";
import { launchedAt, orphansOn, rivalsOf } from "./sets.ts";

type HostTest = (place: { readonly agentId: string }) => boolean;

/** Call it for a verified writer. */
export function stopRivals(state: State, writer: Writer): void {
  for (const orphan of rivalsOf(state, writer)) if (orphan.record.isStopping !== true) stopOrphan(state, orphan);
}

export function stopOrphansOn(state: State, writer: Writer): void {
  for (const orphan of orphansOn(state, writer)) if (orphan.record.isStopping !== true) stopOrphan(state, orphan);
}

/** Gives up the instances of this data on the hosts that an operator has declared off. */
export function declareOff(state: State, service: Service, writer: Writer, isOff: HostTest): void {
  for (const instance of launchedAt(service, writer.index)) if (isOff(instance.record.launch!)) forgetInstance(state, instance);
  giveUpOrphans(state, writer, isOff);
}

export function giveUpOrphans(state: State, writer: Writer, isOff: HostTest): void {
  const isOfData = ({ record: { launch } }: DescribedOrphan): boolean =>
    launch.volumeToken === writer.token || launch.set?.lineage === writer.set.lineage;
  for (const orphan of ownedOrphans(state, writer.serviceId, writer.owner)) {
    if (!isOfData(orphan) || !isOff(orphan.record.launch)) continue;
    saveOrphan(state, orphan, { isOff: true });
    if (orphan.record.isStopping !== true) stopOrphan(state, orphan);
  }
}

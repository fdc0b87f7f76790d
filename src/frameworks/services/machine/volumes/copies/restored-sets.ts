/** Finds out whether the writer in a restored backup of etcd is still the writer, and adopts its successor if it is not (21.7). */
import type { CopyReport } from "../../../../../core/model/copy-tasks.ts";
import { zoneOf } from "../../../../../sdk/index.ts";
import { wantsCopy } from "../../../definitions/durability.ts";
import { forgetInstance } from "../../instances/instances.ts";
import { ownedOrphans } from "../../instances/orphan-traffic.ts";
import { saveOrphan, stopOrphan } from "../../instances/orphans.ts";
import { currentLineage, predatesRestore } from "../../instances/task-ids.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { keepReplaced, promote } from "./promotion.ts";
import { type CopyRecord, type SetRecord, UNCONFIRMED_SUCCESSOR, type Writer } from "./set-records.ts";
import { forgetCopy, updateSet } from "./set-updates.ts";
import { copyOf, isTransferring, isVerified, isWriterAway, launchedAt, orphansOn, volumeOf } from "./sets.ts";
import { endTransfer, recordTransferEvent } from "./transfer-log.ts";

interface Successor extends Pick<SetRecord, "generation" | "from" | "address"> {
  readonly token: string;
  readonly agentId: string;
  /** A writer does not know whether it has been replaced in turn. Nor does its instance show that: it appears to run for a moment after a reboot. */
  readonly isUnconfirmed?: boolean;
}

/** For a writer that is not verified. */
export function verifyWriter(state: State, service: Service, writer: Writer): void {
  const { lineage, generation, copies } = writer.set;
  const orphans = ownedOrphans(state, writer.serviceId, writer.owner).map(({ record }) => record.launch);
  const written = orphans.filter(({ set }) => set?.lineage === lineage).sort((a, b) => b.set!.generation - a.set!.generation);
  const [newest] = written;
  if (newest !== undefined && newest.set!.generation > generation) {
    return adopt(state, service, writer, { ...newest.set!, token: newest.volumeToken!, agentId: newest.agentId, isUnconfirmed: true });
  }
  // The recorded copies are those of its predecessor, so only kept-sets.ts or its owner confirms it.
  if (writer.set.verifiedIn === UNCONFIRMED_SUCCESSOR) return;
  if (copies.length > 0) return void (copies.every(({ reportedIn }) => reportedIn === currentLineage(state)) && markVerified(state, service, writer));
  // A copy may have been made after the backup. Until the agents have reported, an instance of the backup can appear to run.
  const runs = newest?.volumeToken === writer.token || launchedAt(service, writer.index).some(({ phase }) => phase === "running");
  const isInUse = runs && state.servingSince !== undefined && !isWriterAway(state, writer);
  if (isInUse || !wantsCopy(currentVersion(service).app)) markVerified(state, service, writer);
}

/** The backup may lack later launches, so their leases and serials are unknown. */
export function markVerified(state: State, service: Service, writer: Writer): void {
  const { launch } = writer.set;
  const isRunning = launchedAt(service, writer.index).some(({ phase, record }) => phase === "running" && record.taskId === launch?.taskId);
  const changes = { verifiedIn: currentLineage(state), launch: isRunning ? launch : undefined, fetchedSerial: undefined };
  const verified = updateSet(state, writer, changes);
  if (isTransferring(verified)) endTransfer(state, verified, "failed", "etcd was restored");
}

/** Call it before the index switches back from this writer. A host that is out of contact has been declared off, so it is not awaited. */
export function stopWritingOrphans(state: State, writer: Writer): void {
  for (const orphan of orphansOn(state, writer)) {
    if (!isWriterAway(state, writer)) saveOrphan(state, orphan, { isAwaited: true });
    if (orphan.record.isStopping !== true) stopOrphan(state, orphan);
  }
}

/** Call it with each report of a copy, and with the report of a refused instance. */
export function adoptReported(state: State, writer: Writer, reporter: Pick<CopyRecord, "token" | "agentId">, report: CopyReport): void {
  const { state: found, source, address } = report;
  const service = state.services.get(writer.serviceId);
  if (service === undefined || found === undefined) return;
  const copy = copyOf(writer, reporter.token);
  const isReplaced = found.role === "sealed" || (found.role === "writer" && found.generation < writer.set.generation);
  if (copy !== undefined && found.lineage === writer.set.lineage && isReplaced) return keepDiverged(state, service, writer, copy, found.generation);
  // The backup may be from before the volume got its snapshots. Its own state then decides.
  const isRelabelled = found.lineage !== writer.set.lineage && reporter.token === writer.token && predatesRestore(state, writer.token);
  if (!isRelabelled && (found.lineage !== writer.set.lineage || found.generation <= writer.set.generation)) return;
  const copies = writer.set.copies.map((copy) => ({ ...copy, snapshots: [] }));
  const old = isRelabelled ? { ...writer, set: { ...writer.set, lineage: found.lineage, generation: 0, copies } } : writer;
  const { generation } = found;
  const { token: own, agentId } = reporter;
  if (found.role === "writer") return adopt(state, service, old, { generation, token: own, agentId, address, isUnconfirmed: own !== old.token });
  if (found.role === "sealed" || source?.state.generation !== generation) return;
  const token = source.volumeId.slice(0, source.volumeId.lastIndexOf("-"));
  adopt(state, service, old, { generation, token, agentId: source.agentId, address: source.address });
}

/** The copy was a writer after the backup was made, so it may have writes that its successor lacks. It confirms no writer. */
function keepDiverged(state: State, service: Service, writer: Writer, copy: CopyRecord, generation: number): void {
  const { lineage, verifiedIn } = writer.set;
  forgetCopy(state, isVerified(state, writer) ? writer : { ...writer, set: { ...writer.set, verifiedIn: UNCONFIRMED_SUCCESSOR } }, copy);
  const set = { lineage, generation, verifiedIn, copies: [], address: copy.address, snapshots: copy.snapshots };
  keepReplaced(
    state,
    service,
    { ...volumeOf(writer, copy), amounts: writer.amounts, ports: writer.ports, set },
    Math.max(generation, writer.set.generation),
  );
}

function adopt(state: State, service: Service, old: Writer, { token, agentId, generation, from, address, isUnconfirmed }: Successor): void {
  const forgotten = { transfer: undefined, launch: undefined, fetchedSerial: undefined };
  const unverified = token === old.token ? old.set.verifiedIn : UNCONFIRMED_SUCCESSOR;
  const verifiedIn = isUnconfirmed === true ? unverified : currentLineage(state);
  const changes = { ...forgotten, generation, from, verifiedIn, ...(address !== undefined && { address }) };
  if (token === old.token) return void updateSet(state, old, changes);
  // Another record of this volume, such as one that was set aside, must not be able to destroy it.
  if (state.copies.writers.has(token) && copyOf(old, token) === undefined) return;
  // The instances of the backup had been given up, even those on an unreachable host.
  for (const instance of [...service.instances.values()]) if (instance.record.index === old.index) forgetInstance(state, instance);
  const agent = state.roster.get(agentId);
  const location = { agentId, host: agent?.hostname ?? agentId, zone: agent && zoneOf(agent), fields: {} };
  const target = copyOf(old, token) ?? { ...location, token, disks: old.disks, isConfirmed: true, snapshots: [] };
  const writer = promote(state, service, old, { ...target, amounts: old.amounts, ports: old.ports }, changes);
  keepReplaced(state, service, old, generation);
  recordTransferEvent(state, writer, `continues on ${writer.host}, where it had gone after the restored backup of etcd was made`);
}

/** Explains what the owner of a service must know or decide about its volumes. */
import type { Notice } from "../../views.ts";
import type { VolumeRecord } from "../records.ts";
import { currentVersion, type Service, type State } from "../state.ts";
import { isWriter } from "./copies/copy-state.ts";
import { extraCopyNotices } from "./copies/extra-copies.ts";
import { isDiverged, rollbackAdvice } from "./index-views.ts";
import { awaitsChoice } from "./copies/rollbacks.ts";
import { isVerified } from "./copies/sets.ts";
import { describeEarlierData, keptFinds, lateDataNotices, unrecordedVolumeNotices } from "./inventory/empty-volumes.ts";
import { describeOutdatedVolume } from "./inventory/outdated-volumes.ts";
import { indexesAwaitingOwner, isHeld, isImporting, mayBeOutdated } from "./losses.ts";
import { expiryOf, isKeptUntilPurged } from "./removals.ts";
import { unmetConstraints } from "./volume-constraints.ts";
import { persistenceId } from "./volume-resources.ts";

const MAX_KEPT_NOTICES = 10;

export function volumeNotices(state: State, service: Service): Notice[] {
  return [
    ...rollbackNotices(state, service),
    ...ownerNotices(state, service),
    ...lateDataNotices(state, service),
    ...unrecordedVolumeNotices(state, service),
    ...unusableNotices(state, service),
    ...keptNotices(state, service),
    ...extraCopyNotices(state, service),
    ...unmetConstraints(service, currentVersion(service).app),
  ];
}

function rollbackNotices(state: State, service: Service): Notice[] {
  const held = service.volumes.values().filter((volume) => awaitsChoice(state, volume));
  return Array.from(held.take(MAX_KEPT_NOTICES), (writer) => ({
    code: "volume_lost",
    message: rollbackAdvice(state, service, writer),
    indexes: [writer.index],
  }));
}

function ownerNotices(state: State, service: Service): Notice[] {
  const { id } = service.record;
  // An acceptance would give up later writes, and only the notice about the restored machine warns of that.
  const indexes = indexesAwaitingOwner(service).filter((index) => !awaitsChoice(state, service.volumes.get(index)));
  const { importing, lost } = Object.groupBy(indexes, (index) =>
    isImporting(service, index) ? "importing" : isHeld(service, index) ? "lost" : "other",
  );
  const notices: Notice[] = [];
  if (importing !== undefined) {
    const message =
      `instance ${importing[0]} is stopped for an import. If that was interrupted, repeat it. ` +
      `To start with the files as they are, run mesarch data accept ${id} ${importing[0]}`;
    notices.push({ code: "volume_importing", message, indexes: importing });
  }
  if (lost !== undefined) {
    const cause = mayBeOutdated(service, lost[0]!)
      ? describeOutdatedVolume(state, service.volumes.get(lost[0]!)!)
      : describeLoss(state, service.lostVolumes.get(lost[0]!)!);
    const message = `${cause}. To serve clients with the data that it has then, run mesarch data accept ${id} ${lost[0]}`;
    notices.push({ code: "volume_lost", message, indexes: lost });
  }
  return notices;
}

function describeLoss(state: State, loss: VolumeRecord): string {
  const { host, index, isInferred, isUnrecorded } = loss;
  if (isUnrecorded !== true) {
    const circumstance = isInferred === true ? "after the restored backup of etcd was made" : `with ${host}`;
    return `the data of instance ${index} was lost ${circumstance}, so it gets no traffic. Restore a backup into it, or copy the old disk with mesarch data restore directory`;
  }
  if (isInferred === true || keptFinds(state, loss).some(({ token }) => token === loss.token)) {
    const data = describeEarlierData(state, loss) ?? "the service had earlier data, which no host in contact has now";
    return `instance ${index} gets no traffic, because it has got an empty volume after a restore of etcd, and ${data}`;
  }
  return (
    `instance ${index} gets no traffic, because the restored backup lacks its volume ${persistenceId(loss, 0)} on ${host}. ` +
    "If the earlier instance still runs, stop it with mesarch task kill. Copy that volume with mesarch data restore directory"
  );
}

/** After a restore of etcd, an acceptance can leave an index with a copy that never got a snapshot. Its agent refuses every launch. */
function unusableNotices(state: State, service: Service): Notice[] {
  const { id } = service.record;
  const writers = service.volumes.values().filter(isWriter);
  const refused = writers.filter(
    (writer): boolean => isVerified(state, writer) && writer.set.problem?.code === "outdated" && !awaitsChoice(state, writer),
  );
  const empty = refused.filter(({ set }) => [set, ...set.copies].every(({ snapshots }) => snapshots.length === 0));
  const indexes = Array.from(empty, ({ index }) => index);
  if (indexes.length === 0) return [];
  const message =
    `instance ${indexes[0]} cannot start on its volumes, and they have no snapshot. See mesarch data kept for earlier data. ` +
    `To start empty instead, run mesarch data wipe ${id} ${indexes[0]} --keep`;
  return [{ code: "volume_unusable", message, indexes }];
}

function keptNotices(state: State, { record: { id, owner } }: Service): Notice[] {
  const removals = state.volumes.removalsById.get(id).values();
  const own = removals.filter(({ record }) => record.setAside !== undefined && record.owner.principal === owner.principal);
  // protection.ts warns of diverged data.
  const others = own.filter(({ record, volumes }) => !isDiverged(state, volumes.get(record.setAside!.index)));
  return Array.from(others.take(MAX_KEPT_NOTICES), ({ record, volumes }): Notice => {
    const { index, awaitsHost } = record.setAside!;
    const expiry = expiryOf(state, record);
    const until =
      awaitsHost === true && !isKeptUntilPurged(state, record.setAside!)
        ? "for the return of that host"
        : `until ${expiry === undefined ? "it is purged" : new Date(expiry).toISOString()}`;
    const message =
      `another volume of instance ${index} is kept on ${volumes.get(index)?.host} ${until}. ` +
      `To use it, run mesarch data restore kept ${id} ${record.version}`;
    return { code: "volume_kept", message, indexes: [index] };
  });
}

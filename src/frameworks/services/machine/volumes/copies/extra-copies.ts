/** Shows the copies that are kept beside the one that an index needs, with the command that frees each (21.12). */
import { wantsCopy } from "../../../definitions/durability.ts";
import type { Notice } from "../../../views.ts";
import { mebibytesText } from "../../../volume-views.ts";
import { currentVersion, type Service, type State } from "../../state.ts";
import { headroomFor } from "../../../../../core/model/volumes/copy-tasks.ts";
import { isWriter } from "./copy-state.ts";
import type { CopyRecord, Writer } from "./set-records.ts";
import { byHistory, isAgentAway, isCopyAvailable, isGood, isSound, isTransferring } from "./sets.ts";
import { type KeptFor, keptFor } from "./surplus.ts";

const MAX_NOTICES = 10;
const MEBIBYTE = 1024 * 1024;

const REASONS: Readonly<Record<KeptFor | "away" | "unlisted" | "unwanted", string>> = {
  history: "it has hourly or daily snapshots that the other copy lacks. It is freed when those expire",
  writes: "it may have writes that a recovery has replaced",
  away: "its host is away, and it may have snapshots that the other copy lacks",
  unlisted: "its host has not reported since etcd was restored, and it may have newer data",
  unwanted: "the definition that asks for none comes from a backup of etcd, which may be outdated",
};

export function extraCopyNotices(state: State, service: Service): Notice[] {
  const writers = service.volumes.values().filter(isWriter);
  return [...writers.flatMap((writer) => noticesOf(state, service, writer)).take(MAX_NOTICES)];
}

function noticesOf(state: State, service: Service, writer: Writer): Notice[] {
  const { serviceId: id, index, set } = writer;
  const isWanted = wantsCopy(currentVersion(service).app);
  if (set.copies.length <= Number(isWanted) || !isSound(state, service, writer) || isTransferring(writer)) return [];
  const [keeper] = set.copies.filter((copy) => isGood(state, writer, copy)).sort(byHistory);
  const reasonFor = (copy: CopyRecord): keyof typeof REASONS | undefined => {
    if (copy.isUnlisted === true) return isAgentAway(state, copy.agentId) ? "unlisted" : undefined;
    if (copy.isSurplus === true) return undefined;
    if (!isWanted) return copy.outdatesDefinition === true ? "unwanted" : undefined;
    if (keeper === undefined || copy === keeper) return undefined;
    const reason = keptFor(state, service, writer, copy, keeper);
    return isCopyAvailable(state, copy) || reason === "writes" ? reason : "away";
  };
  return set.copies.flatMap((copy) => {
    const reason = reasonFor(copy);
    if (reason === undefined) return [];
    const size = copy.disks.reduce((sum, disk) => sum + disk.size, 0);
    const remedy =
      reason === "unlisted"
        ? `If that host is lost for good, mesarch agent gone ${copy.agentId} gives up all of its volumes`
        : `To destroy it with its snapshots, run mesarch data purge ${id} --copy ${copy.host} --index ${index}`;
    const message =
      `a copy of instance ${index} is kept on ${copy.host}, where it reserves ${mebibytesText((size + headroomFor(size)) * MEBIBYTE)}, because ${REASONS[reason]}. ` +
      remedy;
    return { code: "volume_kept", message, indexes: [index], copyHost: copy.host };
  });
}

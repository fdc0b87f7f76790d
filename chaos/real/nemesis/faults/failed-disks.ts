/** Disks that hang, return errors or turn read-only, while their hosts keep running (I85). */
import { discardPeerCertificate } from "../../../../src/cli/dev/peer-certificate.ts";
import { LISTED_WITHIN_MS } from "../../../checkers/disk-problems.ts";
import type { Chance } from "../../../sim/world/chance.ts";
import type { EtcdMember } from "../../cluster/etcd.ts";
import type { LoopDisk } from "../../cluster/loop-disk.ts";
import { startAgent, startEtcd } from "../comebacks.ts";
import { etcdFollower, etcdLeader, type FaultKind, someAgent, type Struck, type World } from "../fault.ts";

type Damage = (disk: LoopDisk) => Promise<void>;

const fail: Damage = (disk) => disk.losePower();
const turnReadOnly: Damage = (disk) => disk.turnReadOnly();

/** The target is the agent alone, so no task may suffer. */
async function hangAgentDisk(world: World, chance: Chance): Promise<Struck> {
  const { disk, daemon } = someAgent(world, chance);
  await disk!.freeze();
  return { targets: [daemon.name], undo: () => disk!.thaw() };
}

async function hangEtcdDisk({ disk, daemon }: EtcdMember): Promise<Struck> {
  await disk!.freeze();
  return { targets: [daemon.name], undo: () => disk!.thaw() };
}

/** Such a file system must be mounted again, so the repair is a restart of the host. */
async function damageAgentDisk(world: World, chance: Chance, damage: Damage): Promise<Struck> {
  const host = someAgent(world, chance);
  await damage(host.disk!);
  const undo = async (): Promise<void> => {
    await host.endEverything();
    await host.disk!.remount();
    host.boot();
    await startAgent(world, host);
  };
  return { targets: [`host/${host.node}`], undo };
}

/** etcd exits at its next write, and again at each restart. */
async function damageEtcdDisk(world: World, chance: Chance, damage: Damage): Promise<Struck> {
  const member = chance.pick(world.cluster.etcd.members);
  await damage(member.disk!);
  const undo = async (): Promise<void> => {
    await member.daemon.end("SIGKILL");
    await member.disk!.remount();
    await discardPeerCertificate(member.dataDirectory);
    await startEtcd(member);
  };
  return { targets: [member.daemon.name], mayFail: [member.daemon.name], undo };
}

/** Each outlasts the time within which it must be listed, and in which a launch must be stored again (I28). */
const LASTING = {
  lastsMs: [LISTED_WITHIN_MS + 1_000, LISTED_WITHIN_MS + 5_000],
  answersAfter: "strike",
  boundMs: LISTED_WITHIN_MS,
  alone: true,
} as const;

export const failedDiskFaults: readonly FaultKind[] = [
  { ...LASTING, name: "hang-agent-disk", about: "every write to an agent's disk waits", needs: ["disk", "freeze"], strike: hangAgentDisk },
  {
    ...LASTING,
    name: "fail-agent-disk",
    about: "an agent's disk returns errors, until its host is restarted",
    needs: ["disk", "powerLoss", "ownBoot"],
    strike: (world, chance) => damageAgentDisk(world, chance, fail),
  },
  {
    ...LASTING,
    name: "read-only-agent-disk",
    about: "an agent's disk turns read-only, until its host is restarted",
    needs: ["disk", "readOnly", "ownBoot"],
    strike: (world, chance) => damageAgentDisk(world, chance, turnReadOnly),
  },
  {
    ...LASTING,
    name: "hang-etcd-disk",
    about: "every write to the disk of an etcd member that follows waits",
    needs: ["disk", "freeze"],
    strike: async (world, chance) => hangEtcdDisk(await etcdFollower(world, chance)),
  },
  {
    ...LASTING,
    name: "hang-etcd-leader-disk",
    about: "every write to the disk of the leading etcd member waits",
    needs: ["disk", "freeze"],
    strike: async (world) => hangEtcdDisk(await etcdLeader(world)),
  },
  {
    ...LASTING,
    name: "fail-etcd-disk",
    about: "the disk of an etcd member returns errors",
    needs: ["disk", "powerLoss"],
    strike: (world, chance) => damageEtcdDisk(world, chance, fail),
  },
  {
    ...LASTING,
    name: "read-only-etcd-disk",
    about: "the disk of an etcd member turns read-only",
    needs: ["disk", "readOnly"],
    strike: (world, chance) => damageEtcdDisk(world, chance, turnReadOnly),
  },
];

/** Links between masters over gRPC. */
import test from "ava";
import { type Clock, systemClock } from "../../../src/util/async/clock.ts";
import { type BoundServer, openServer } from "../../../src/api/grpc/listen.ts";
import { GrpcPeerLinks, HANDOVER_LINGER_MS } from "../../../src/api/grpc/peer-links.ts";
import { PeerHeartbeat } from "../../../src/wire/gen/mesarch/v1/peers.ts";
import { peersContract, type PeerProcess, type PeerWorld } from "../../contracts/peers-contract.ts";
import { eventually } from "../../support/time/eventually.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

class GrpcWorld implements PeerWorld {
  readonly #doors = new Map<PeerProcess, BoundServer>();

  async join(address = "127.0.0.1:0", clock: Clock = systemClock): Promise<PeerProcess> {
    const links = new GrpcPeerLinks(clock);
    const door = await openServer(address, undefined, (server) => links.serve(server));
    const process = { address: `127.0.0.1:${door.port}`, links };
    this.#doors.set(process, door);
    return process;
  }

  async kill(process: PeerProcess): Promise<void> {
    process.links.listen({ heard: () => {}, closed: () => {} });
    this.#doors.get(process)!.close();
    await process.links[Symbol.asyncDispose]();
  }

  unreachable(): string {
    return "nowhere.invalid:1";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const process of this.#doors.keys()) await this.kill(process);
  }
}

peersContract(test, "gRPC", () => new GrpcWorld());

test("2.15 the link to a master that hands over stays open for a while, and for good if that master queues again", async (t) => {
  await using world = new GrpcWorld();
  const clock = new ManualClock(0, 0);
  const [standby, leader] = [await world.join(undefined, clock), await world.join()];
  let [sent, received, closes, hasSeenHandover] = [0, 0, 0, false];
  standby.links.listen({ heard: (beat) => (hasSeenHandover ||= beat.handingOver), closed: () => {} });
  leader.links.listen({ heard: (beat) => (received = Math.max(received, beat.foldedRevision)), closed: () => (closes += 1) });
  const sendToLeader = async (): Promise<void> => {
    standby.links.broadcast(PeerHeartbeat.fromPartial({ master: "standby", foldedRevision: (sent += 1) }));
    await eventually("the leader has the heartbeat", () => received === sent);
  };
  const handOver = async (): Promise<void> => {
    hasSeenHandover = false;
    leader.links.broadcast(PeerHeartbeat.fromPartial({ master: "leader", address: leader.address, handingOver: true }));
    await eventually("the standby knows of the handover", () => hasSeenHandover);
    standby.links.connect(new Set());
  };
  standby.links.connect(new Set([leader.address]));
  leader.links.connect(new Set([standby.address]));
  await sendToLeader();

  await handOver();
  await sendToLeader();
  standby.links.connect(new Set([leader.address]));
  clock.advance(HANDOVER_LINGER_MS);
  await sendToLeader();
  t.is(closes, 0);

  await handOver();
  clock.advance(HANDOVER_LINGER_MS);
  await eventually("the link is closed", () => closes === 1);
});

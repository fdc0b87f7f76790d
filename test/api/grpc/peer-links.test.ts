/** Links between masters over gRPC. */
import test from "ava";
import { systemClock } from "../../../src/util/async/clock.ts";
import { type BoundServer, openServer } from "../../../src/api/grpc/listen.ts";
import { GrpcPeerLinks } from "../../../src/api/grpc/peer-links.ts";
import { peersContract, type PeerProcess, type PeerWorld } from "../../contracts/peers-contract.ts";

class GrpcWorld implements PeerWorld {
  readonly #doors = new Map<PeerProcess, BoundServer>();

  async join(address = "127.0.0.1:0"): Promise<PeerProcess> {
    const links = new GrpcPeerLinks(systemClock);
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
